package relay

import (
	"context"
	"sync"
	"time"
)

// backlog counts the messages at one step of validation. gossipsub drops what exceeds its
// bounds there, so the peers' streams wait while the step is crowded, unless it has stalled.
type backlog struct {
	high         int           // crowded from this length on, until it is down to half
	stallTimeout time.Duration // time without progress after which the consumer has stalled

	mu        sync.Mutex
	length    int
	moved     time.Time     // when a message last left, or entered the empty queue
	roomFreed chan struct{} // closed when the queue is no longer crowded; nil: it is not
}

func newBacklog(high int, stallTimeout time.Duration) *backlog {
	return &backlog{high: max(high, 1), stallTimeout: stallTimeout}
}

// add counts a message that enters the queue.
func (b *backlog) add() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.length++; b.length == 1 {
		b.moved = time.Now()
	}
	if b.length >= b.high && b.roomFreed == nil {
		b.roomFreed = make(chan struct{})
	}
}

// done counts a message that the consumer has taken.
func (b *backlog) done() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.moved = time.Now()
	b.shrink()
}

// progress notes that what the consumer waits for has moved.
func (b *backlog) progress() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.moved = time.Now()
}

// withdraw counts a message that the consumer will not see. That is no progress.
func (b *backlog) withdraw() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.shrink()
}

func (b *backlog) shrink() {
	if b.length--; b.length <= b.high/2 && b.roomFreed != nil {
		close(b.roomFreed)
		b.roomFreed = nil
	}
}

// wait blocks while the queue is crowded and moves, or until ctx ends.
func (b *backlog) wait(ctx context.Context) {
	for {
		b.mu.Lock()
		roomFreed, moved := b.roomFreed, b.moved
		b.mu.Unlock()
		if roomFreed == nil {
			return
		}
		if left := b.stallTimeout - time.Since(moved); left <= 0 || pause(ctx, left, roomFreed) != nil {
			return
		}
	}
}

// pause blocks for d, or until early is closed. If ctx ends first it returns the cause.
func pause(ctx context.Context, d time.Duration, early <-chan struct{}) error {
	if d <= 0 {
		return nil
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-early:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	return nil
}
