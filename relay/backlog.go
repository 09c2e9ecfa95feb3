package relay

import (
	"context"
	"errors"
	"sync"
	"time"
)

var errStalled = errors.New("stalled")

// backlog mirrors the length of one of gossipsub's queues inside this node. gossipsub drops
// what finds such a queue full, so its sources wait here while it is crowded. They do not wait
// for a consumer that has stalled: a node whose database is away still forwards.
type backlog struct {
	high     int           // crowded from this length on, until it is down to half
	patience time.Duration // without progress, after which the consumer has stalled

	mu     sync.Mutex
	length int
	moved  time.Time     // when a message last left, or entered the empty queue
	relief chan struct{} // closed when the queue is no longer crowded; nil: it is not
}

func newBacklog(high int, patience time.Duration) *backlog {
	return &backlog{high: max(high, 1), patience: patience}
}

// add counts a message that enters the queue, and reports whether the queue is crowded.
func (b *backlog) add() (crowded bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.grow()
	return b.relief != nil
}

func (b *backlog) grow() {
	if b.length++; b.length == 1 {
		b.moved = time.Now()
	}
	if b.length >= b.high && b.relief == nil {
		b.relief = make(chan struct{})
	}
}

// done counts a message that the consumer has taken.
func (b *backlog) done() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.moved = time.Now()
	b.shrink()
}

// withdraw counts a message that the consumer will not see. That is no progress.
func (b *backlog) withdraw() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.shrink()
}

func (b *backlog) shrink() {
	if b.length--; b.length <= b.high/2 && b.relief != nil {
		close(b.relief)
		b.relief = nil
	}
}

// wait blocks while the queue is crowded. Its error is errStalled or the context's.
func (b *backlog) wait(ctx context.Context) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.await(ctx)
}

// reserve is wait and add in one step, for sources that may wait by the thousand. After an
// error nothing was added.
func (b *backlog) reserve(ctx context.Context) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	err := b.await(ctx)
	if err == nil {
		b.grow()
	}
	return err
}

// await releases b.mu while it waits.
func (b *backlog) await(ctx context.Context) error {
	for b.relief != nil {
		relief, left := b.relief, b.patience-time.Since(b.moved)
		if left <= 0 {
			return errStalled
		}
		b.mu.Unlock()
		err := pause(ctx, left, relief)
		b.mu.Lock()
		if err != nil {
			return err
		}
	}
	return nil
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
