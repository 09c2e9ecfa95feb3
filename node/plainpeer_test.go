package node

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/security/noise"
	"github.com/libp2p/go-libp2p/p2p/transport/tcp"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message/pb"
)

// A plainPeer is go-libp2p-pubsub with the settings of nwaku or go-waku. It takes none of them from
// package relay, whose settings it is there to test.
type plainPeer struct {
	host   host.Host
	gossip *pubsub.PubSub
	topics map[string]*pubsub.Topic
	stop   func()
}

// plainOptions has a plainPeer's settings, and the callbacks through which it reports what it sees.
type plainOptions struct {
	nwaku    bool // otherwise go-waku
	identity crypto.PrivKey
	topics   []string
	received func(payload []byte)
	scored   pubsub.PeerScoreInspectFn
	pruned   func(peer.ID) // a PRUNE went to or came from the peer
}

func (o plainOptions) gossipOptions() []pubsub.Option {
	params := pubsub.DefaultGossipSubParams()
	params.D, params.Dlo, params.Dhi, params.Dlazy, params.Dout = 4, 4, 8, 4, 1 // this release of the library refuses a Dout of 3
	if o.nwaku {
		params.D, params.Dlazy, params.Dscore, params.Dout = 6, 6, 6, 2
	}
	params.HistoryLength, params.HistoryGossip, params.GossipFactor, params.UnsubscribeBackoff = 6, 3, 0.25, 5*time.Second
	score := &pubsub.PeerScoreParams{
		Topics: make(map[string]*pubsub.TopicScoreParams), AppSpecificScore: func(peer.ID) float64 { return 0 },
		IPColocationFactorWeight: -50, IPColocationFactorThreshold: 5, BehaviourPenaltyWeight: -10, BehaviourPenaltyDecay: 0.986,
		DecayInterval: 12 * time.Second, DecayToZero: 0.01, RetainScore: 10 * time.Minute,
	}
	for _, topic := range o.topics {
		score.Topics[topic] = &pubsub.TopicScoreParams{
			TopicWeight: 1, TimeInMeshWeight: 0.01, TimeInMeshQuantum: time.Second, TimeInMeshCap: 10,
			FirstMessageDeliveriesWeight: 1, FirstMessageDeliveriesDecay: 0.5, FirstMessageDeliveriesCap: 10,
			InvalidMessageDeliveriesWeight: -100, InvalidMessageDeliveriesDecay: 0.5,
		}
	}
	return []pubsub.Option{
		pubsub.WithGossipSubProtocols([]protocol.ID{"/vac/waku/relay/2.0.0"}, func(f pubsub.GossipSubFeature, _ protocol.ID) bool {
			return f == pubsub.GossipSubFeatureMesh || f == pubsub.GossipSubFeaturePX
		}),
		pubsub.WithMessageSignaturePolicy(pubsub.StrictNoSign),
		pubsub.WithNoAuthor(),
		pubsub.WithMessageIdFn(func(m *pubsubpb.Message) string { id := sha256.Sum256(m.GetData()); return string(id[:]) }),
		pubsub.WithGossipSubParams(params),
		pubsub.WithFloodPublish(true),
		pubsub.WithSeenMessagesTTL(2 * time.Minute),
		pubsub.WithMaxMessageSize(153_600), // nwaku's: with go-waku's 1 MiB the plain peers would break each other's streams
		pubsub.WithPeerOutboundQueueSize(1024),
		pubsub.WithValidateQueueSize(1024), // with the library's 32 it would drop messages on a busy machine
		pubsub.WithDefaultValidator(func(_ context.Context, _ peer.ID, m *pubsub.Message) bool {
			var w pb.WakuMessage
			return proto.Unmarshal(m.GetData(), &w) == nil && len(w.GetMeta()) <= 64 && len(w.GetPayload()) > 0 && w.GetContentTopic() != ""
		}),
		pubsub.WithPeerScore(score, &pubsub.PeerScoreThresholds{GossipThreshold: -100, PublishThreshold: -1000, GraylistThreshold: -10_000}),
		pubsub.WithPeerScoreInspect(o.scored, 100*time.Millisecond),
		pubsub.WithEventTracer(pruneTracer(o.pruned)),
	}
}

type pruneTracer func(peer.ID)

func (pruned pruneTracer) Trace(e *pubsubpb.TraceEvent) {
	if len(e.GetSendRPC().GetMeta().GetControl().GetPrune()) > 0 {
		pruned(peer.ID(e.GetSendRPC().GetSendTo()))
	}
	if len(e.GetRecvRPC().GetMeta().GetControl().GetPrune()) > 0 {
		pruned(peer.ID(e.GetRecvRPC().GetReceivedFrom()))
	}
}

// answerMetadata returns a handler of Waku's metadata protocol that reports cluster 0 and the shards 0 to shards-1. It
// encodes them as an unpacked protobuf field.
func answerMetadata(shards int) network.StreamHandler {
	answer := []byte{1 << 3, 0}
	for shard := range byte(shards) {
		answer = append(answer, 2<<3, shard)
	}
	return func(s network.Stream) {
		defer s.Close()
		in := bufio.NewReader(s)
		if size, err := binary.ReadUvarint(in); err == nil {
			_, _ = io.CopyN(io.Discard, in, int64(size))
			_, _ = s.Write(append([]byte{byte(len(answer))}, answer...))
		}
	}
}

func startPlainPeer(t *testing.T, o plainOptions) *plainPeer {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	h, err := libp2p.New(libp2p.Identity(o.identity), libp2p.ListenAddrStrings(loopback), libp2p.Transport(tcp.NewTCPTransport),
		libp2p.Security(noise.ID, noise.New), libp2p.DisableRelay(), libp2p.DisableMetrics(), p2ptest.Transport(t))
	must(err)
	ctx, cancel := context.WithCancel(context.Background())
	var readers sync.WaitGroup
	p := &plainPeer{host: h, topics: make(map[string]*pubsub.Topic), stop: func() { cancel(); _ = h.Close(); readers.Wait() }}
	t.Cleanup(p.stop)
	h.SetStreamHandler("/vac/waku/metadata/1.0.0", answerMetadata(len(o.topics)))
	p.gossip, err = pubsub.NewGossipSub(ctx, h, o.gossipOptions()...)
	must(err)
	for _, topic := range o.topics {
		p.topics[topic], err = p.gossip.Join(topic)
		must(err)
		sub, err := p.topics[topic].Subscribe(pubsub.WithBufferSize(1024))
		must(err)
		readers.Go(func() {
			for m, err := sub.Next(ctx); err == nil; m, err = sub.Next(ctx) {
				var w pb.WakuMessage
				_ = proto.Unmarshal(m.GetData(), &w) // cannot fail: the validator has decoded it
				o.received(w.GetPayload())
			}
		})
	}
	return p
}
