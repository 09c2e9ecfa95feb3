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
	// cooldownTime is how long handlers then run one at a time.
	cooldownTime = time.Minute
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

// enter waits until a transaction of handlers may begin, or ctx ends. The caller calls leave when it has ended.
func (c *cooldown) enter(ctx context.Context) (leave func()) {
	if since := c.since.Load(); since == nil || time.Since(*since) > cooldownTime {
		return func() {}
	}
	select {
	case c.turn <- struct{}{}:
	case <-ctx.Done():
		return func() {}
	}
	_ = lifecycle.Sleep(ctx, drainTime-time.Since(*c.since.Load()))
	return func() { <-c.turn }
}
