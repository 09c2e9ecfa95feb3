package relay

import (
	"testing"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/relay/internal/peerio"
)

// TestCloseDrains: what Publish has answered with nil reaches the peer, though the node ends
// at once.
func TestCloseDrains(t *testing.T) {
	const messages = 600
	a, b := pair(t, Options{}, Options{})
	for i := range messages {
		a.publish(topicA, sample(i, 1000))
	}
	a.settle()
	if err := a.host.Close(); err != nil {
		t.Fatal(err)
	}
	b.passed.wait(t, "deliveries", messages)
}

// TestCloseWaitsForSlowPeer: a burst that fits into the stream's window leaves no queue, and the
// peer still needs its time.
func TestCloseWaitsForSlowPeer(t *testing.T) {
	heavy(t)
	p2ptest.Simulate(t, func(t *testing.T) {
		const rate = 400
		messages := rate * int(peerio.LeastReadTime.Seconds()+1)
		a, b := pair(t, Options{}, Options{PeerRate: rate})
		a.burst(0, messages, 8)
		a.settle()
		if err := a.host.Close(); err != nil {
			t.Fatal(err)
		}
		b.passed.wait(t, "deliveries", messages)
	})
}
