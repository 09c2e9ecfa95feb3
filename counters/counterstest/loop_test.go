//go:build go1.24

package counterstest_test

import (
	"testing"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/counters/counterstest"
)

func TestPerOpWithLoop(t *testing.T) {
	requireMetrics(t, workTimes(3), func(b *testing.B) {
		sender, receiver := counters.New(), counters.New()
		warmedUp := counterstest.PerOp(b, sender)
		work(sender)
		warmedUp() // stops the timer, which b.Loop needs
		defer counterstest.PerOp(b, sender)()
		defer counterstest.PerOp(b, receiver)()
		for b.Loop() {
			work(sender)
			work(receiver)
			work(receiver)
		}
	})
}
