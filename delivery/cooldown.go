package delivery

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/msgpath/msgpath/internal/lifecycle"
)

const (
	// drainTime is how long the application's queued requests get to pass after a lock cycle.
	drainTime = 250 * time.Millisecond
	// cooldownTime is how long handlers then run one at a time. It also ends the wait for a turn, so that one
	// slow handler does not stop the others.
	cooldownTime = 5 * time.Second
)

// cooldown is the backoff after a lock cycle through the pool. Without it the next handler would close the same cycle
// at once: the application's requests have piled up, and handlers that wait for each other's locks fill the pool too.
type cooldown struct {
	since atomic.Pointer[time.Time] // when the last cycle was broken, or nil
	turn  chan struct{}             // holds a value while a transaction runs during the cooldown
}

func newCooldown() *cooldown { return &cooldown{turn: make(chan struct{}, 1)} }

// start begins the cooldown.
func (c *cooldown) start() { c.since.Store(new(time.Now())) }

// startedAfter reports whether a cycle has been broken since t.
func (c *cooldown) startedAfter(t time.Time) bool {
	since := c.since.Load()
	return since != nil && since.After(t)
}

// enter waits until a transaction of handlers may begin, or ctx ends. The caller calls leave when it has ended.
func (c *cooldown) enter(ctx context.Context) (leave func()) {
	since := c.since.Load()
	if since == nil || time.Since(*since) > cooldownTime {
		return func() {}
	}
	select {
	case c.turn <- struct{}{}:
	case <-time.After(cooldownTime - time.Since(*since)):
		return func() {}
	case <-ctx.Done():
		return func() {}
	}
	_ = lifecycle.Sleep(ctx, drainTime-time.Since(*c.since.Load()))
	return func() { <-c.turn }
}
