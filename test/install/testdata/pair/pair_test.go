package pair

import (
	"testing"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/counters/counterstest"
)

var site = counters.NewSite("relay.validator")

func BenchmarkPair(b *testing.B) {
	b.Run("plain", func(b *testing.B) { pair(b, 1) })
	b.Run("extra", func(b *testing.B) { pair(b, 2) })
}

// pair decodes each message once on the sender, and a number of times on the receiver.
func pair(b *testing.B, decodes int) {
	sender, receiver := counters.New(), counters.New()
	defer counterstest.PerOp(b, sender)()
	defer counterstest.PerOp(b, receiver)()
	for range b.N {
		counters.Decode(sender, site, 1000)
		for range decodes {
			counters.Decode(receiver, site, 1000)
		}
	}
}
