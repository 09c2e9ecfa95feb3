package perpool

import (
	"sync"
	"time"
)

// validity is how long a wait for a connection says something about the application's queries.
const validity = time.Minute

// Credit is how long a handler may wait for a pool for which the application waits too. Nobody can see whether those
// who have the connections are slow, or wait for the handler's. But only slow ones hold up the pool while no handler
// runs. So a wait for a connection at such a time earns twice its length, and a handler's wait in vain is deducted.
//
// The zero value is ready, and safe for concurrent use.
type Credit struct {
	mu      sync.Mutex
	left    time.Duration
	earned  time.Time
	handled time.Time // when a handler last had a connection
}

// Earn notes that a transaction has waited for its connection from a time until now.
func (c *Credit) Earn(asked time.Time) {
	c.mu.Lock()
	waited := min(time.Since(asked), time.Since(c.handled))
	c.left = min(c.left, patience+2*time.Since(asked)) // the slow spell may be over
	c.mu.Unlock()
	c.raise(2 * waited)
}

// raise makes the credit at least d.
func (c *Credit) raise(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if d > c.left || time.Since(c.earned) > validity {
		c.left, c.earned = d, time.Now()
	}
}

func (c *Credit) deduct(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.left = max(c.left-d, 0)
}

// hold notes that a handler has a connection at this moment, and returns the credit.
func (c *Credit) hold() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.handled = time.Now()
	return c.left
}
