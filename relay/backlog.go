package relay

import (
	"context"
	"sync"
	"time"
)

// A backlog tracks the length of a queue in gossipsub's validation. A Relay has two: for the messages that wait for
// validation, and for those being validated. gossipsub drops the messages that exceed its limit for either. To prevent
// that, the readers of the peers' streams call wait, which blocks while the queue is crowded (see highWater), unless
// the queue's consumer has stalled.
type backlog struct {
	highWater    int           // the queue becomes crowded at this length, and stays so until it is half as long
	stallTimeout time.Duration // time without progress after which the consumer has stalled

	mu           sync.Mutex
	length       int
	lastProgress time.Time     // when a message last left, or entered the empty queue
	roomFreed    chan struct{} // closed when the queue stops being crowded; nil while it is not crowded
}

func newBacklog(highWater int, stallTimeout time.Duration) *backlog {
	return &backlog{highWater: max(highWater, 1), stallTimeout: stallTimeout}
}

// add counts a message that enters the queue.
func (b *backlog) add() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.length++
	if b.length == 1 {
		b.lastProgress = time.Now()
	}
	if b.length >= b.highWater && b.roomFreed == nil {
		b.roomFreed = make(chan struct{})
	}
}

// done counts a message that the consumer has taken.
func (b *backlog) done() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lastProgress = time.Now()
	b.shrink()
}

// noteProgress restarts the stall timeout. Call it when a topic's handler takes a message: validation may be waiting
// for that handler, and has then not stalled.
func (b *backlog) noteProgress() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lastProgress = time.Now()
}

// remove removes a message that the consumer will not see. Unlike done, it does not count as progress.
func (b *backlog) remove() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.shrink()
}

func (b *backlog) shrink() {
	b.length--
	if b.length <= b.highWater/2 && b.roomFreed != nil {
		close(b.roomFreed)
		b.roomFreed = nil
	}
}

// wait blocks while the queue is crowded and has not stalled, or until ctx ends.
func (b *backlog) wait(ctx context.Context) {
	for {
		b.mu.Lock()
		roomFreed, lastProgress := b.roomFreed, b.lastProgress
		b.mu.Unlock()
		if roomFreed == nil {
			return
		}
		left := b.stallTimeout - time.Since(lastProgress)
		if left <= 0 {
			return
		}
		if pause(ctx, left, roomFreed) != nil {
			return
		}
	}
}

// pause blocks for d, or until it can receive from early. If ctx ends first, it returns the context's cause.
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
