package wire

import (
	"sync"

	"github.com/libp2p/go-libp2p/core/network"
)

// Streams are the streams that peers have opened and that a goroutine is working on.
type Streams struct {
	mu     sync.Mutex
	closed bool
	open   map[network.Stream]bool
	work   sync.WaitGroup
}

// Handle runs work on a stream and closes the stream, or resets it after an error.
// After Close it resets the stream at once.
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
	s.work.Add(1)
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.open, st)
		s.work.Done()
	}()
	if err := work(); err != nil {
		_ = st.Reset()
		return
	}
	_ = st.Close()
}

// Close resets all streams and waits until nobody works on them.
func (s *Streams) Close() {
	s.mu.Lock()
	s.closed = true
	for st := range s.open {
		_ = st.Reset()
	}
	s.mu.Unlock()
	s.work.Wait()
}
