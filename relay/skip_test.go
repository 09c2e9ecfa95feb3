package relay

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
)

// dialScored returns a rawPeer that accepts n's gossipsub stream, so that n keeps a score for it.
func dialScored(t *testing.T, n *node) *rawPeer {
	h := p2ptest.Host(t)
	h.SetStreamHandler(ProtocolWaku, func(stream network.Stream) { _, _ = io.Copy(io.Discard, stream) })
	w := dialFrom(t, h, n, ProtocolWaku)
	w.subscribe(topicA)
	synctest.Wait()
	return w
}

// standInCount returns how many copies were passed on to gossipsub (see standIns), and so were not skipped.
func (n *node) standInCount() uint64 {
	n.standIns.mu.Lock()
	defer n.standIns.mu.Unlock()
	return n.standIns.issued
}

func (n *node) scoreOf(w *rawPeer) float64 {
	n.t.Helper()
	score, ok := n.Score(w.host.ID())
	if !ok {
		n.t.Fatal("the peer has no score")
	}
	return score
}

var zerocopyOnWaku = Options{Network: NetworkWaku, Path: PathZerocopy}

// Copies of a delivered message do not reach gossipsub, and still count for the statistics, the observers and the
// peer's rate.
func TestSkippedCopies(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		const copies = 100
		o, last := zerocopyOnWaku, new(atomic.Pointer[Observation])
		o.PeerRate, o.Observers = copies, []Observer{func(o Observation) { last.Store(&o) }}
		n := start(t, o)
		first, repeater, data := dialScored(t, n), dialScored(t, n), encode(t, sample(0, 8))
		first.send(topicA, data)
		synctest.Wait()
		began := time.Now()
		for range copies {
			repeater.send(topicA, data)
		}
		n.seen[Received].wait(t, "copies", 1+copies)
		if took := time.Since(began); took < 700*time.Millisecond {
			t.Errorf("a second's copies were read in %v, with a budget for a quarter of them", took)
		}
		if got := n.stats(topicA); n.standInCount() != 1 || got.Duplicates != copies || got.ReceivedBytes != uint64((1+copies)*len(data)) {
			t.Errorf("%d copies reached gossipsub, want 1: %+v", n.standInCount(), got)
		}
		if want := (Observation{Event: Received, Topic: topicA, Peer: repeater.host.ID(), Size: len(data)}); *last.Load() != want {
			t.Errorf("observed %+v, want %+v", *last.Load(), want)
		}
	})
}

// Every copy of an invalid message lowers its sender's score, also one that arrives while the first is being validated.
func TestRepeatedInvalid(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		o, g := zerocopyOnWaku, newGate(t)
		o.Validators = []Validator{g.pass, refuse(errRefused, new(atomic.Int64))}
		n := start(t, o)
		first, early, late, data := dialScored(t, n), dialScored(t, n), dialScored(t, n), encode(t, sample(0, 2000))
		first.send(topicA, data)
		synctest.Wait()
		early.send(topicA, data)
		synctest.Wait()
		g.open()
		synctest.Wait()
		late.send(topicA, data, data, data)
		time.Sleep(2 * scoreReportInterval)
		for w, copies := range map[*rawPeer]float64{first: 1, early: 1, late: 3} {
			if got, want := n.scoreOf(w), wakuTopicScore().InvalidMessageDeliveriesWeight*copies*copies; got < want || got > want+1 {
				t.Errorf("score %v for %v copies, want %v", got, copies, want)
			}
		}
	})
}

// A peer is not penalised for an unanswered IWANT when skipCopy has discarded its answer as a duplicate.
func TestSkippedAnswer(t *testing.T) {
	if p := wakuTopicScore(); p.MeshMessageDeliveriesWeight != 0 || p.MeshFailurePenaltyWeight != 0 {
		t.Error("the score asks for deliveries in the mesh, and skipCopy hides them from it")
	}
	p2ptest.Simulate(t, func(t *testing.T) {
		n, name := start(t, zerocopyOnWaku), topicA
		quick, honest, liar, all := dialScored(t, n), dialScored(t, n), dialScored(t, n), samples(t, 0, 2, 2000)
		for i, w := range []*rawPeer{honest, liar} {
			have := &pubsubpb.ControlIHave{TopicID: &name, MessageIDs: []string{NetworkWaku.GossipID(name, all[i])}}
			w.write(&pubsubpb.RPC{Control: &pubsubpb.ControlMessage{Ihave: []*pubsubpb.ControlIHave{have}}})
		}
		synctest.Wait()
		quick.send(name, all[0])
		synctest.Wait()
		honest.send(name, all[0])
		time.Sleep(wakuMeshParams(n.opts).IWantFollowupTime + 5*time.Second)
		if n.standInCount() != 1 || n.scoreOf(honest) < 0 || n.scoreOf(liar) >= 0 {
			t.Errorf("%d copies reached gossipsub; scores %v for a promise kept and %v for one broken", n.standInCount(), n.scoreOf(honest), n.scoreOf(liar))
		}
	})
}

// plainNode is gossipsub with Waku's scoring, and without a Relay.
type plainNode struct {
	host     host.Host
	topic    *pubsub.Topic
	received atomic.Int64
	scores   atomic.Pointer[map[peer.ID]float64]
}

func startPlain(t *testing.T) *plainNode {
	p, ctx := &plainNode{host: p2ptest.Host(t)}, t.Context()
	inspect := pubsub.WithPeerScoreInspect(func(all map[peer.ID]float64) { p.scores.Store(&all) }, scoreReportInterval)
	router, err := pubsub.NewGossipSub(ctx, p.host, append(GossipOptions(counters.Set{}, Options{Network: NetworkWaku, Topics: []string{topicA}}), inspect)...)
	if err == nil {
		p.topic, err = router.Join(topicA)
	}
	if err != nil {
		t.Fatal(err)
	}
	sub, err := p.topic.Subscribe()
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		for _, err := sub.Next(ctx); !errors.Is(err, context.Canceled); _, err = sub.Next(ctx) {
			p.received.Add(1)
		}
	}()
	return p
}

// In a mesh of Relays and plain gossipsub nodes, all with scoring, every node gets every message once, and no score is
// negative.
func TestMixedMesh(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		const each, rounds = 5, 4
		p2ptest.NetworkOf(t).SetDefault(p2ptest.Link{Delay: 10 * time.Millisecond})
		var ours []*node
		var theirs []*plainNode
		for range each {
			ours, theirs = append(ours, start(t, zerocopyOnWaku)), append(theirs, startPlain(t))
		}
		var hosts []host.Host
		for i := range each {
			hosts = append(hosts, ours[i].host, theirs[i].host)
		}
		for i, from := range hosts {
			for _, to := range hosts[:i] {
				p2ptest.Connect(t, from, to)
			}
		}
		time.Sleep(3 * time.Second)
		for i := range each * rounds {
			ours[i%each].publish(topicA, sample(2*i, 2000))
			if err := theirs[i%each].topic.Publish(t.Context(), encode(t, sample(2*i+1, 2000))); err != nil {
				t.Fatal(err)
			}
			time.Sleep(250 * time.Millisecond)
		}
		time.Sleep(wakuMeshParams(ours[0].opts).IWantFollowupTime + 5*time.Second)
		var skipped uint64
		for i, n := range ours {
			const messages = 2 * each * rounds
			got := n.stats(topicA)
			if skipped += got.Received - n.standInCount(); got.Delivered != messages || theirs[i].received.Load() != messages {
				t.Errorf("of %d messages a plain node has %d, and a Relay: %+v", messages, theirs[i].received.Load(), got)
			}
			for _, scores := range []map[peer.ID]float64{*n.scores.latest.Load(), *theirs[i].scores.Load()} {
				for p, score := range scores {
					if score < 0 || len(scores) != 2*each-1 {
						t.Errorf("%v, one of %d peers, has the score %v", p, len(scores), score)
					}
				}
			}
		}
		if skipped == 0 {
			t.Error("no copy was skipped")
		}
	})
}
