package bare

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/relay"
)

// If a peer announces a message (IHAVE) and never sends it, Losses must report the peer's penalty within PenaltyTime.
func TestPenaltyForUnansweredIWantIsReported(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		topic := "t"
		n, err := Start(t.Context(), "N1", "", Options{
			Topic: topic, Scores: true,
			Host:   func() []libp2p.Option { return []libp2p.Option{p2ptest.Transport(t), libp2p.NoListenAddrs} },
			Gossip: func(s counters.Set) []pubsub.Option { return relay.GossipOptions(s, relay.Options{}) },
		}, func(context.Context, *pubsub.Message) {})
		if err != nil {
			t.Fatal(err)
		}
		defer n.Stop()
		h := p2ptest.Host(t)
		h.SetStreamHandler(pubsub.GossipSubID_v11, func(s network.Stream) { _, _ = io.Copy(io.Discard, s) })
		if err := n.Connect(t.Context(), *host.InfoFromHost(h)); err != nil {
			t.Fatal(err)
		}
		s, err := h.NewStream(t.Context(), n.host.ID(), pubsub.GossipSubID_v11)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(PenaltyTime)
		if lost := n.Losses(); lost != nil {
			t.Fatalf("before the announcement: %q", lost)
		}
		have := &pubsubpb.ControlMessage{Ihave: []*pubsubpb.ControlIHave{{TopicID: &topic, MessageIDs: []string{"withheld"}}}}
		if _, err := protodelim.MarshalTo(s, &pubsubpb.RPC{Control: have}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(PenaltyTime)
		if lost := n.Losses(); len(lost) != 1 || !strings.Contains(lost[0], "penalised") {
			t.Errorf("losses: %q", lost)
		}
	})
}
