package relay

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
)

// After a crash, a node does not graft a peer that had pruned it, whether the topic is configured or joined later. The
// node still answers that peer's IHAVEs.
func TestBackoffOutlastsRestart(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		const joinedLater, unpruned = topicB, "/waku/2/rs/0/2"
		o := Options{Network: NetworkWaku, Topics: []string{topicA, joinedLater}, BackoffFile: filepath.Join(t.TempDir(), "backoffs")}
		crashed := start(t, o)
		h := p2ptest.Host(t)
		listenOn(t, h, crashed).write(&pubsubpb.RPC{Control: &pubsubpb.ControlMessage{Prune: []*pubsubpb.ControlPrune{
			{TopicID: new(topicA)}, {TopicID: proto.String(joinedLater), Backoff: proto.Uint64(600)},
		}}})
		p2ptest.Poll(t, "the file", func() bool { _, err := os.Stat(o.BackoffFile); return err == nil })

		o.Topics = []string{topicA, unpruned}
		n := start(t, o) // like a crash: the first node has not saved its backoffs at shutdown
		l := listenOn(t, h, n)
		l.write(&pubsubpb.RPC{Subscriptions: subOpts(true, topicA, joinedLater)})
		n.awaitPeers(1)
		if err := n.Join(joinedLater); err != nil {
			t.Fatal(err)
		}
		l.write(&pubsubpb.RPC{Control: &pubsubpb.ControlMessage{Ihave: []*pubsubpb.ControlIHave{{TopicID: proto.String(joinedLater), MessageIDs: []string{"id"}}}}})
		l.subscribe(unpruned) // has no backoff; any GRAFT that violates one would come in the same heartbeat
		var controls []string
		l.await("IWANT, or no GRAFT", func(rpc *pubsubpb.RPC) bool {
			for _, graft := range rpc.GetControl().GetGraft() {
				controls = append(controls, "graft "+graft.GetTopicID())
			}
			for _, want := range rpc.GetControl().GetIwant() {
				controls = append(controls, "want "+want.GetMessageIDs()[0])
			}
			return slices.Contains(controls, "graft "+unpruned) && slices.Contains(controls, "want id")
		})
		if slices.Contains(controls, "graft "+topicA) || slices.Contains(controls, "graft "+joinedLater) {
			t.Errorf("grafted during a backoff: %q", controls)
		}
	})
}

// A node also saves the backoff of a PRUNE that it has sent, because the peer enforces that backoff too.
func TestBackoffOfOwnPrune(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		log := make(p2ptest.Log, 100)
		o := Options{Network: NetworkWaku, BackoffFile: filepath.Join(t.TempDir(), "backoffs"), Logger: slog.New(log)}
		if err := os.WriteFile(o.BackoffFile, []byte("[{"), 0o600); err != nil {
			t.Fatal(err)
		}
		n := start(t, o)
		log.Await(t, "mesh backoffs not read: peers may penalise this start")
		l := listen(t, n)
		l.graft(topicA)
		l.send(topicA, garbage(1)...)
		l.await("PRUNE", func(rpc *pubsubpb.RPC) bool { return len(rpc.GetControl().GetPrune()) > 0 })
		n.closeAndCheck()

		after := start(t, o)
		if after.backoffs.allows(l.host.ID(), topicA) {
			t.Error("the backoff is forgotten")
		}
	})
}

// A stopping node must send no PRUNE, because it would not save that backoff for its next run. Here a slow peer delays
// Close, so that gossipsub has time to open a new stream to another peer.
func TestNoPruneAtStop(t *testing.T) {
	for _, network := range []Network{NetworkMsgpath, NetworkWaku} {
		t.Run(network.String(), func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) { requireNoPruneAtStop(t, network) })
		})
	}
}

func requireNoPruneAtStop(t *testing.T, network Network) {
	g := newGate(t) // keeps Close waiting after the node has left the topic
	n := start(t, Options{Network: network, Stages: []Stage{g.pass}})
	defer g.open()
	slow := addStuckPeer(t, n)
	n.publish(topicA, sample(0, 8))
	g.waiting.wait(t, "messages", 1)
	l := listen(t, n)
	l.graft(topicA)
	n.waitMesh(topicA, 2)
	closed := make(chan error, 1)
	go func() { closed <- n.Close() }()
	synctest.Wait() // the stream to l has ended, and the node waits for slow
	dialFrom(t, l.host, n, pubsub.GossipSubID_v11).graft(topicA)
	time.Sleep(time.Second)
	slow.resume()
	p2ptest.Poll(t, "the leave", func() bool { return !n.joined(topicA).subscribed.Load() })
	time.Sleep(time.Second)
	g.open()
	if err := <-closed; err != nil {
		t.Fatal(err)
	}
	for len(l.rpcs) > 0 {
		if rpc := <-l.rpcs; len(rpc.GetControl().GetPrune()) > 0 {
			t.Errorf("sent at the stop: %v", rpc)
		}
	}
}

// A restarted peer forgets its backoffs and grafts early. It is not penalised, and its IHAVEs are still answered.
func TestPeerThatForgetsBackoffs(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		n := start(t, Options{Network: NetworkWaku})
		h := p2ptest.Host(t)
		l := listenOn(t, h, n)
		l.subscribe(topicA)
		l.write(&pubsubpb.RPC{Control: &pubsubpb.ControlMessage{Prune: []*pubsubpb.ControlPrune{{TopicID: new(topicA)}}}})
		for range 4 {
			time.Sleep(time.Second)
			_ = h.Network().ClosePeer(n.host.ID())
			time.Sleep(time.Second)
			l = listenOn(t, h, n)
			l.graft(topicA)
		}
		time.Sleep(2 * scoreReportInterval)
		if score, ok := n.Score(h.ID()); !ok || score < 0 {
			t.Errorf("score %v, %v after four restarts", score, ok)
		}
		l.write(&pubsubpb.RPC{Control: &pubsubpb.ControlMessage{Ihave: []*pubsubpb.ControlIHave{{TopicID: new(topicA), MessageIDs: []string{"id"}}}}})
		l.await("IWANT", func(rpc *pubsubpb.RPC) bool { return len(rpc.GetControl().GetIwant()) > 0 })
	})
}

func TestLowScoreIsLogged(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		ignored := logCounter{"peer's gossip is ignored for its score", new(count)}
		n := start(t, Options{Network: NetworkWaku, Logger: slog.New(ignored)})
		l := listen(t, n)
		l.graft(topicA)
		l.send(topicA, garbage(3)...)
		time.Sleep(time.Minute)
		if ignored.load() != 1 {
			t.Errorf("%d warnings, want 1", ignored.load())
		}
	})
}
