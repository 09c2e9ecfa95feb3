package wire

import (
	"sync"

	"github.com/libp2p/go-libp2p/core/network"
)

// Streams tracks the inbound streams that are being handled, so that Close can reset them and wait for their handlers.
type Streams struct {
	mu       sync.Mutex
	closed   bool
	open     map[network.Stream]bool
	handlers sync.WaitGroup
}

// Handle calls work and then closes st, or resets st if work returns an error.
// After Close, Handle resets st without calling work.
func (s *Streams) Handle(st network.Stream, work func() error) {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		_ = st.Reset()
		return
	}
	if s.open == nil {
		s.open = make(map[network.Stream]bool)
	}
	s.open[st] = true
	s.handlers.Add(1)
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.open, st)
		s.handlers.Done()
	}()
	if err := work(); err != nil {
		_ = st.Reset()
		return
	}
	_ = st.Close()
}

// Close resets all streams and waits until their work functions have returned.
func (s *Streams) Close() {
	s.mu.Lock()
	s.closed = true
	for st := range s.open {
		_ = st.Reset()
	}
	s.mu.Unlock()
	s.handlers.Wait()
}
