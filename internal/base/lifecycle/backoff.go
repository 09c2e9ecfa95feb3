package lifecycle

import (
	"math/rand/v2"
	"time"
)

// A Backoff yields pauses that start at Min and double up to Max. It is not safe for concurrent use.
type Backoff struct {
	Min, Max time.Duration
	last     time.Duration
}

// Next returns the next pause, changed at random by up to a fifth, so that several processes do not retry in step.
func (b *Backoff) Next() time.Duration {
	b.last = min(max(2*b.last, b.Min), b.Max)
	return time.Duration(float64(b.last) * (0.8 + 0.4*rand.Float64()))
}
