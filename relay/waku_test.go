package relay

import (
	"crypto/sha256"
	"slices"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/message"
)

var onWaku = Options{Network: NetworkWaku}

func TestWakuPair(t *testing.T) {
	t.Parallel()
	for _, path := range paths {
		t.Run(path.String(), func(t *testing.T) {
			t.Parallel()
			o := Options{Network: NetworkWaku, Path: path}
			a, b := pair(t, o, o)
			want := message.WakuSHA256.Sum(topicA, sample(0, 100))
			published := a.publish(topicA, sample(0, 100))
			b.passed.wait(t, "deliveries", 1)
			if got := b.delivered(); published != want || got[0] != want {
				t.Errorf("published %v, delivered %v, want Waku's hash %v", published, got, want)
			}
			if id := sha256.Sum256(encode(t, sample(0, 100))); !b.accepted.Has(string(id[:])) {
				t.Error("the gossip id is not the SHA-256 of the data")
			}
			if got := a.outbound.linkTo(b.host.ID()).Protocol(); got != ProtocolWaku {
				t.Errorf("protocol %s, want %s", got, ProtocolWaku)
			}
			if got := a.MeshPeers(topicA); !slices.Equal(got, []peer.ID{b.host.ID()}) || a.MeshPeers(topicB) != nil {
				t.Errorf("mesh %v, and %v of a topic that is not joined", got, a.MeshPeers(topicB))
			}
		})
	}
}
