package relay

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
)

// keepSending writes the RPCs that next makes, as fast as the node takes them, until the test
// ends or the node hangs up.
func keepSending(t *testing.T, n *node, next func(i int) *pubsubpb.RPC) {
	w := dial(t, n)
	var sending sync.WaitGroup
	sending.Go(func() {
		for i := 0; ; i++ {
			if _, err := protodelim.MarshalTo(w.stream, next(i)); err != nil {
				return
			}
		}
	})
	t.Cleanup(func() {
		_ = w.stream.Reset()
		sending.Wait()
	})
}

// flood keeps sending distinct messages, 500 in each RPC. Unless valid is set, they do not decode.
func flood(t *testing.T, n *node, size int, valid bool) {
	keepSending(t, n, func(i int) *pubsubpb.RPC {
		rpc := new(pubsubpb.RPC)
		for _, data := range samples(t, 500*i, 500*(i+1), size) {
			if !valid {
				data[0] = 0xff
			}
			rpc.Publish = append(rpc.Publish, &pubsubpb.Message{Topic: new(topicA), Data: data})
		}
		return rpc
	})
}

// floodCopies sends one valid message again and again.
func floodCopies(t *testing.T, n *node) {
	m := &pubsubpb.Message{Topic: new(topicA), Data: encode(t, sample(0, 1000))}
	keepSending(t, n, func(int) *pubsubpb.RPC { return &pubsubpb.RPC{Publish: slices.Repeat([]*pubsubpb.Message{m}, 500)} })
}

func floodControl(t *testing.T, n *node) {
	keepSending(t, n, func(i int) *pubsubpb.RPC {
		rpc, name := &pubsubpb.RPC{Control: new(pubsubpb.ControlMessage)}, topicA
		have := &pubsubpb.ControlIHave{TopicID: &name}
		for j := range 500 {
			id := fmt.Sprintf("%050d", 500*i+j)
			have.MessageIDs = append(have.MessageIDs, id)
			rpc.Subscriptions = append(rpc.Subscriptions, &pubsubpb.RPC_SubOpts{Topicid: &id, Subscribe: new(true)})
		}
		rpc.Control.Ihave = append(rpc.Control.Ihave, have)
		return rpc
	})
}

// addSilentPeers adds enough peers that never read to fill a mesh of gossipsub's default size.
func addSilentPeers(t *testing.T, n *node) {
	for range pubsub.GossipSubDhi {
		addStuckPeer(t, n)
	}
}

// addSlowPeer adds a subscriber that reads slowly, but never stalls.
func addSlowPeer(t *testing.T, n *node) {
	h := p2ptest.Host(t)
	h.SetStreamHandler(pubsub.GossipSubID_v11, func(s network.Stream) {
		defer s.Close()
		for {
			if _, err := io.CopyN(io.Discard, s, 32<<10); err != nil {
				return
			}
			_ = pause(t.Context(), 100*time.Millisecond, nil)
		}
	})
	dialFrom(t, h, n, pubsub.GossipSubID_v11).graft(topicA)
}

var attacks = map[string]func(*testing.T, *node){
	"flood":            func(t *testing.T, n *node) { flood(t, n, 1000, true) },
	"invalid messages": func(t *testing.T, n *node) { flood(t, n, 100, false) },
	"copies":           floodCopies,
	"control flood":    floodControl,
	"silent peers":     addSilentPeers,
	"flood beside silent and slow peers": func(t *testing.T, n *node) {
		addSilentPeers(t, n)
		addSlowPeer(t, n)
		flood(t, n, 1000, true)
	},
}

// A publisher and a subscriber know only one node. While others attack that node, the subscriber gets at least 99 % of
// the messages.
func TestHonestPeersAreServedUnderAttack(t *testing.T) {
	testutil.Slow(t)
	for name, attack := range attacks {
		t.Run(name, func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) { requireHonestDeliveries(t, attack) })
		})
	}
}

// This repeats TestHonestPeersAreServedUnderAttack in real time, where an attack can also take CPU time
// from the honest peers.
func TestHonestPeersAreServedUnderAttackInRealTime(t *testing.T) {
	testutil.Slow(t)
	t.Parallel()
	for name, attack := range attacks {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			requireHonestDeliveries(t, attack)
		})
	}
}

func requireHonestDeliveries(t *testing.T, attack func(*testing.T, *node)) {
	const messages, honestSize, interval = 200, 2000, 10 * time.Millisecond
	var got count
	honest := func(_ context.Context, env *message.Envelope) error {
		if len(env.Bytes()) > honestSize {
			got.add()
		}
		return nil
	}
	attacked, publisher, subscriber := start(t, Options{Path: PathZerocopy}), start(t, Options{}), start(t, Options{Stages: []Stage{honest}})
	attack(t, attacked)
	connect(t, publisher, attacked)
	connect(t, attacked, subscriber) // the subscriber does not dial, which would double its PeerRate
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for i := range messages {
		<-tick.C
		publisher.publish(topicA, sample(i, honestSize))
	}
	got.wait(t, "honest messages", messages*99/100)
}
