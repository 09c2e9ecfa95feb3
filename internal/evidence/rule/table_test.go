package rule

import (
	"math"
	"testing"
)

type table[T comparable] map[string]struct{ got, want T }

func (cases table[T]) check(t *testing.T) {
	t.Helper()
	for name, c := range cases {
		if c.got != c.want {
			t.Errorf("%s: got %v, want %v", name, c.got, c.want)
		}
	}
}

// numbers is a table of results that may differ in their last bits.
type numbers table[float64]

func (cases numbers) check(t *testing.T) {
	t.Helper()
	for name, c := range cases {
		if !(math.Abs(c.got-c.want) <= 1e-9*max(1, math.Abs(c.want))) {
			t.Errorf("%s: got %v, want %v", name, c.got, c.want)
		}
	}
}

// work returns the events per message, for messages of 1,000 bytes. steady is the count without the effects of
// chunking and batching.
func work(count, steady, bytes float64) Work {
	return Work{Amount: Amount{Count: count, Steady: steady, Bytes: bytes}, Size: 1000}
}

func (w Work) withSize(messageSize float64) Work {
	w.Size = messageSize
	return w
}
