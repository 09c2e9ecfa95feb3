package relay

import (
	"errors"
	"testing"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
)

// Submit counts only the subscribers to which gossipsub sends, also with AllowNoPeers.
func TestSubmitCountsRecipients(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		n := start(t, Options{Network: NetworkWaku, AllowNoPeers: true})
		submit := func(i int) (int, error) { return n.Submit(t.Context(), n.Wrap(topicA, encode(t, sample(i, 8)))) }
		l := listen(t, n)
		l.graft(topicA)
		n.waitMesh(topicA, 1)
		if peers, err := submit(0); peers != 1 || err != nil {
			t.Errorf("%d peers, %v", peers, err)
		}
		if peers, err := submit(0); peers != 1 || !errors.Is(err, ErrDuplicate) {
			t.Errorf("again: %d peers, %v", peers, err)
		}
		l.send(topicA, garbage(8)...)
		p2ptest.Poll(t, "the penalty", func() bool { return !n.publishesTo(l.host.ID()) })
		if peers, err := submit(1); peers != 0 || !errors.Is(err, ErrNoPeers) {
			t.Errorf("to a penalised peer: %d peers, %v", peers, err)
		}
	})
}

func TestStranded(t *testing.T) {
	t.Parallel()
	n := start(t, Options{})
	for _, tt := range []struct {
		name                string
		message, peers      int
		duplicate, stranded bool
	}{
		{"the last peer leaves meanwhile", 0, 0, false, true},
		{"the retry is a duplicate that never left", 0, 1, true, true},
		{"another duplicate", 1, 1, true, false},
		{"gossipsub has forgotten it", 0, 1, false, false},
		{"now it has left", 0, 1, true, false},
	} {
		env := n.Wrap(topicA, encode(t, sample(tt.message, 8)))
		if got := n.isStranded(env, tt.peers, tt.duplicate); got != tt.stranded {
			t.Errorf("%s: stranded is %v", tt.name, got)
		}
	}
}
