package relay

import (
	"context"
	"slices"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
)

// bareRouter is a gossipsub router without a Relay.
type bareRouter struct {
	host   host.Host
	topic  *pubsub.Topic
	sub    *pubsub.Subscription
	tracer *controlTracer
}

// controlTracer counts GRAFTs in count, and the ids of received IDONTWANTs in unwanted.
type controlTracer struct {
	count
	unwanted count
}

func (g *controlTracer) Graft(peer.ID, string) { g.add() }

func (*controlTracer) OnNewOutboundStream(peer.ID, protocol.ID)             {}
func (*controlTracer) OnClosedOutboundStream(peer.ID)                       {}
func (*controlTracer) Join(string)                                          {}
func (*controlTracer) Leave(string)                                         {}
func (*controlTracer) Prune(peer.ID, string)                                {}
func (*controlTracer) ValidateMessage(*pubsub.Message)                      {}
func (*controlTracer) DeliverMessage(*pubsub.Message)                       {}
func (*controlTracer) RejectMessage(*pubsub.Message, string)                {}
func (*controlTracer) DuplicateMessage(*pubsub.Message)                     {}
func (*controlTracer) ThrottlePeer(peer.ID)                                 {}
func (*controlTracer) SendRPC(*pubsub.RPC, peer.ID)                         {}
func (*controlTracer) SendRPCCompleted(*pubsub.RPC, peer.ID, time.Duration) {}
func (*controlTracer) DropRPC(*pubsub.RPC, peer.ID)                         {}
func (*controlTracer) UndeliverableMessage(*pubsub.Message)                 {}

// newBare starts gossipsub that speaks one protocol, with the mesh feature, and
// joins topicA.
func newBare(t *testing.T, p protocol.ID) *bareRouter {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	t.Cleanup(cancel)
	b := &bareRouter{host: p2ptest.Host(t), tracer: new(controlTracer)}
	mesh := func(f pubsub.GossipSubFeature, _ protocol.ID) bool { return f == pubsub.GossipSubFeatureMesh }
	ps, err := pubsub.NewGossipSub(ctx, b.host,
		pubsub.WithGossipSubProtocols([]protocol.ID{p}, mesh),
		pubsub.WithMessageSignaturePolicy(pubsub.StrictNoSign),
		pubsub.WithNoAuthor(),
		pubsub.WithMessageIdFn(func(m *pubsubpb.Message) string { return string(m.GetData()) }),
		pubsub.WithRawTracer(b.tracer))
	if err != nil {
		t.Fatal(err)
	}
	if b.topic, err = ps.Join(topicA); err != nil {
		t.Fatal(err)
	}
	if b.sub, err = b.topic.Subscribe(); err != nil {
		t.Fatal(err)
	}
	return b
}

// A peer that speaks only one of the Relay's protocols can graft it and exchange messages in both directions.
func TestProtocols(t *testing.T) {
	for _, p := range []protocol.ID{ProtocolWaku, pubsub.GossipSubID_v11, pubsub.GossipSubID_v12} {
		t.Run(string(p), func(t *testing.T) {
			n, b := start(t, Options{}), newBare(t, p)
			p2ptest.Connect(t, b.host, n.host)
			n.waitMesh(topicA, 1)
			b.tracer.wait(t, "grafts", 1)
			theirs := encode(t, sample(1, 2_000))
			if err := b.topic.Publish(t.Context(), theirs); err != nil {
				t.Fatal(err)
			}
			n.deliveries.wait(t, "deliveries", 1)
			n.publish(topicA, sample(2, 2_000))
			for _, want := range [][]byte{theirs, encode(t, sample(2, 2_000))} {
				if got, err := b.sub.Next(p2ptest.Deadline(t)); err != nil || !slices.Equal(got.Data, want) {
					t.Fatalf("the peer was handed something else, or %v", err)
				}
			}
		})
	}
}

// hasFeature enables GossipSubFeatureMesh for ProtocolWaku, unlike gossipsub's default. Otherwise Waku peers would
// never be grafted.
func TestWakuProtocolHasMeshFeature(t *testing.T) {
	if pubsub.GossipSubDefaultFeatures(pubsub.GossipSubFeatureMesh, ProtocolWaku) {
		t.Error("gossipsub grants the mesh by itself")
	}
	for _, p := range msgpathProtocols {
		if !hasFeature(pubsub.GossipSubFeatureMesh, p) {
			t.Errorf("%s has no mesh", p)
		}
	}
	if hasFeature(pubsub.GossipSubFeatureMesh, pubsub.FloodSubID) ||
		hasFeature(pubsub.GossipSubFeatureIdontwant, ProtocolWaku) {
		t.Error("a feature is granted to a protocol without it")
	}
	want := []protocol.ID{"/meshsub/1.2.0", "/meshsub/1.1.0", "/vac/waku/relay/2.0.0"}
	if !slices.Equal(msgpathProtocols, want) {
		t.Errorf("protocols %v, want %v", msgpathProtocols, want)
	}
}
