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

// work builds a Work for messages of 1,000 bytes, from its figures per message. In the steady count, one message that
// is read in five chunks counts as 1, and one call that handles ten messages as 10.
func work(count, steady, bytes float64) Work {
	return Work{Amount: Amount{Count: count, Steady: steady, Bytes: bytes}, Size: 1000}
}

func (w Work) withSize(messageSize float64) Work {
	w.Size = messageSize
	return w
}
