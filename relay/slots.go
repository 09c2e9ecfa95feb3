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

	mu      sync.Mutex
	extra   int       // messages that have entered without a place
	moved   time.Time // when the handler last took a message, or one entered the empty queue
	blocked bool      // takeUnlessBlocking has waited in vain since the queue was last empty
}

func newSlots(places int, stallTimeout time.Duration) *slots {
	return &slots{taken: make(chan struct{}, max(places, 1)), stallTimeout: stallTimeout}
}

// take waits for a place while the handler makes progress. Its error is errStalled or the
// context's cause.
func (s *slots) take(ctx context.Context) error { return s.takeWithin(ctx, s.stallTimeout) }

// takeWithin is take with another time after which the handler has stalled.
func (s *slots) takeWithin(ctx context.Context, stallTimeout time.Duration) error {
	if s.tryTake() {
		return nil
	}
	for {
		s.mu.Lock()
		left := stallTimeout - time.Since(s.moved)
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

// blockedTimeout is how long the handler makes no progress until it is presumed to wait for the caller.
const blockedTimeout = time.Second

// takeUnlessBlocking is take for a caller that the handler may be waiting for, and reports whether it got a place.
// Only waiting can tell. Once that has failed, such callers do not wait again until the queue is empty, or a stage
// that replies would lose that time on each message.
func (s *slots) takeUnlessBlocking(ctx context.Context, deadline time.Time) bool {
	if s.tryTake() {
		return true
	}
	s.mu.Lock()
	blocked := s.blocked
	s.mu.Unlock()
	if blocked {
		return false
	}
	limit := time.Until(deadline)
	if end, ok := ctx.Deadline(); ok { // a stage with a timeout needs the other half for the rest of its work
		limit = min(limit, time.Until(end)/2)
	}
	bounded, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if s.takeWithin(bounded, blockedTimeout) == nil {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.blocked = true
	return false
}

func (s *slots) tryTake() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.taken) == 0 {
		s.moved = time.Now()
		s.blocked = false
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
