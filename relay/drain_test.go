package relay

import (
	"testing"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/relay/internal/peerio"
)

// Every message that Publish has accepted reaches the peer, even if the node is closed right afterwards.
func TestCloseDrains(t *testing.T) {
	const messages = 600
	a, b := pair(t, Options{}, Options{})
	for i := range messages {
		a.publish(topicA, sample(i, 1000))
	}
	a.closeAndCheck()
	if err := a.host.Close(); err != nil {
		t.Fatal(err)
	}
	b.deliveries.wait(t, "deliveries", messages)
}

// A burst that fits into the stream's flow-control window leaves the outbound queue empty. Close must still wait until
// the peer has read it.
func TestCloseWaitsForSlowPeer(t *testing.T) {
	markHeavy(t)
	p2ptest.Simulate(t, func(t *testing.T) {
		const rate = 400
		messages := rate * int(peerio.MinReadTimeout.Seconds()+1)
		a, b := pair(t, Options{}, Options{PeerRate: rate})
		a.burst(0, messages, 8)
		a.closeAndCheck()
		if err := a.host.Close(); err != nil {
			t.Fatal(err)
		}
		b.deliveries.wait(t, "deliveries", messages)
	})
}
