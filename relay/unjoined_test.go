package relay

import (
	"errors"
	"testing"
	"time"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
)

// On a topic that is not joined, Submit returns ErrBusy when no peer's queue has room, and lost copies are counted.
func TestSubmitUnjoinedToStuckPeer(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		n := start(t, Options{Network: NetworkWaku, Topics: []string{topicB}})
		addStuckPeer(t, n)
		var err error
		for i := 0; i < 100 && err == nil; i++ {
			_, err = n.Submit(t.Context(), n.Wrap(topicA, encode(t, sample(i, 100_000))))
		}
		if !errors.Is(err, ErrBusy) {
			t.Errorf("submitting 10 MB ended with %v, want ErrBusy", err)
		}
		time.Sleep(longestQueueWait + 2*time.Second)
		if s := n.stats(""); s.SendLost == 0 || s.SendLost > s.Sent {
			t.Errorf("want the lost copies counted: %+v", s)
		}
	})
}
