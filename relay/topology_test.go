package relay

import (
	"testing"
	"testing/synctest"
	"time"

	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
)

// star starts a hub and its leaves, and waits until the hub has them all in its mesh.
func star(t *testing.T, size int) (hub *node, leaves []*node) {
	t.Helper()
	hub = start(t, Options{})
	for range size {
		leaf := start(t, Options{})
		p2ptest.Connect(t, leaf.host, hub.host)
		leaves = append(leaves, leaf)
	}
	hub.waitMesh(topicA, size)
	for _, leaf := range leaves {
		leaf.waitMesh(topicA, 1)
	}
	return hub, leaves
}

// Leaves whose only peer is the hub get every message, even with twice as many leaves as gossipsub's default mesh
// holds.
func TestHubReachesAllLeaves(t *testing.T) {
	markHeavy(t)
	p2ptest.Simulate(t, func(t *testing.T) {
		const messages = 300
		_, leaves := star(t, 24)
		leaves[0].burst(0, messages, 100)
		expectNoLoss(t, messages, leaves...)
	})
}

// Every subscriber outside the mesh gets an IHAVE of a message, however many such subscribers there are.
func TestOutsideMesh(t *testing.T) {
	markHeavy(t)
	p2ptest.Simulate(t, func(t *testing.T) {
		const peers = 24
		n, name := start(t, Options{}), topicA
		var listeners []*listener
		for range peers {
			l := listen(t, n)
			l.write(&pubsubpb.RPC{Control: &pubsubpb.ControlMessage{Prune: []*pubsubpb.ControlPrune{{TopicID: &name, Backoff: proto.Uint64(600)}}}})
			l.subscribe(topicA)
			listeners = append(listeners, l)
		}
		n.awaitPeers(peers)
		data := encode(t, sample(0, 8))
		dial(t, n).send(topicA, data)
		for _, l := range listeners {
			l.awaitHave(GossipID(topicA, data))
		}
	})
}

// A burst crosses a link that is in no mesh, as between two clusters.
func TestBurstOutsideMesh(t *testing.T) {
	markHeavy(t)
	p2ptest.Simulate(t, func(t *testing.T) {
		a, b, c := start(t, Options{}), start(t, Options{}), start(t, Options{})
		connect(t, b, a)
		connect(t, b, c)
		if err := c.Leave(topicA); err != nil { // b and c refuse each other's GRAFTs for 10 s
			t.Fatal(err)
		}
		if err := c.Join(topicA); err != nil {
			t.Fatal(err)
		}
		p2ptest.Poll(t, "the PRUNE", func() bool { return b.stats(topicA).Mesh == 1 })
		b.awaitPeers(2)
		a.burst(0, burstSize, 100)
		expectNoLoss(t, burstSize, a, b, c)
	})
}

// A peer that enters the mesh gets an IHAVE of the messages that it has missed since it connected, but not of earlier
// ones.
func TestCatchUp(t *testing.T) {
	n := start(t, Options{})
	source, earlier, later := dial(t, n), encode(t, sample(0, 8)), encode(t, sample(1, 8))
	source.send(topicA, earlier)
	n.deliveries.wait(t, "deliveries", 1)
	l := listen(t, n)
	source.send(topicA, later)
	n.deliveries.wait(t, "deliveries", 2)
	l.write(&pubsubpb.RPC{Control: &pubsubpb.ControlMessage{Graft: []*pubsubpb.ControlGraft{{TopicID: new(topicA)}}}})
	if ids := l.awaitHave(GossipID(topicA, later)); len(ids) != 1 {
		t.Errorf("the peer hears of %d messages, want 1", len(ids))
	}
}

// The IHAVE for a new mesh peer reaches back a fixed time in a Waku network. In other networks it reaches back
// catchUpSpan, but each gap between messages counts as at most one heartbeat.
func TestCatchUpReach(t *testing.T) {
	steady := make([]time.Duration, 100) // a message every second
	for i := range steady {
		steady[i] = time.Duration(len(steady)-i)*time.Second - time.Second/2
	}
	for _, c := range []struct {
		name    string
		network Network
		ages    []time.Duration
		want    int
	}{
		{"suspended for 6 s", NetworkMsgpath, []time.Duration{6 * time.Second}, 1},
		{"suspended for an hour, and then a message", NetworkMsgpath, []time.Duration{time.Hour, 0}, 2},
		{"suspended again and again", NetworkMsgpath, []time.Duration{3 * time.Minute, 2 * time.Minute, time.Minute}, 3},
		{"out of order", NetworkMsgpath, []time.Duration{time.Minute, time.Hour, time.Second}, 3},
		{"steady traffic", NetworkMsgpath, steady, 20},
		{"Waku", NetworkWaku, []time.Duration{6 * time.Second, time.Second}, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				joined := topic{relay: &Relay{opts: Options{}.withDefaults(), rules: c.network.rules()}}
				for _, age := range c.ages {
					joined.recent.add(age.String(), time.Now().Add(-age).UnixNano())
				}
				var ids []string
				for _, have := range joined.ihaves(period{from: time.Unix(0, 0)}) {
					ids = append(ids, have.GetMessageIDs()...)
				}
				if len(ids) != c.want {
					t.Errorf("announced the messages of the ages %q, want the newest %d", ids, c.want)
				}
			})
		})
	}
}

func TestRecentIDsAreBounded(t *testing.T) {
	r, now := new(recentIDs), time.Now()
	for range 50_000 {
		r.add("many", now.UnixNano())
	}
	if kept, returned := len(r.ids), len(r.within(period{from: now}, 10)); kept > 10_000 || returned != 10 {
		t.Errorf("%d ids kept and %d named, want at most 10000 and 10", kept, returned)
	}
}
