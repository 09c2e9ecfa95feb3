package relay

import (
	"context"
	"errors"
	"sync"
	"time"
)

var errStalled = errors.New("stalled")

// slots hands out the places in a topic's subscription, first come first served. gossipsub
// drops what finds the subscription full, so a message takes its place before it is accepted.
type slots struct {
	taken        chan struct{}
	stallTimeout time.Duration // time without progress after which the handler has stalled

	mu    sync.Mutex
	extra int       // messages that have entered without a place
	moved time.Time // when the handler last took a message, or one entered the empty queue
}

func newSlots(places int, stallTimeout time.Duration) *slots {
	return &slots{taken: make(chan struct{}, max(places, 1)), stallTimeout: stallTimeout}
}

// take waits for a place while the handler makes progress. Its error is errStalled or the
// context's cause.
func (s *slots) take(ctx context.Context) error {
	if s.tryTake() {
		return nil
	}
	for {
		s.mu.Lock()
		left := s.stallTimeout - time.Since(s.moved)
		s.mu.Unlock()
		if left <= 0 {
			return errStalled
		}
		select {
		case s.taken <- struct{}{}:
			return nil
		case <-time.After(left):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func (s *slots) tryTake() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.taken) == 0 {
		s.moved = time.Now()
	}
	select {
	case s.taken <- struct{}{}:
		return true
	default:
		return false
	}
}

// force counts a message that cannot wait.
func (s *slots) force() {
	if s.tryTake() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.extra++
}

// borrow is force, unless as many messages are without a place as there are places.
func (s *slots) borrow() bool {
	s.mu.Lock()
	full := s.extra >= cap(s.taken)
	s.mu.Unlock()
	if !full {
		s.force()
	}
	return !full
}

// done counts a message that the handler has taken, and reports whether that frees a place.
func (s *slots) done() (freed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.moved, freed = time.Now(), s.extra == 0
	s.free()
	return freed
}

// withdraw frees the place of a message that the handler will not see. That is no progress.
func (s *slots) withdraw() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.free()
}

func (s *slots) free() {
	if s.extra > 0 {
		s.extra--
		return
	}
	select {
	case <-s.taken:
	default:
	}
}
