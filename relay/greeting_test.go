package relay

import (
	"bufio"
	"context"
	"io"
	"sync/atomic"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
)

// noticeTime is how long an unawareHost takes to notice the end of a stream.
const noticeTime = 5 * time.Second

// An unawareHost notices late that its outbound stream has ended, as if it had to wait for a keep-alive to fail.
type unawareHost struct{ host.Host }

func (h unawareHost) NewStream(ctx context.Context, p peer.ID, ids ...protocol.ID) (network.Stream, error) {
	s, err := h.Host.NewStream(ctx, p, ids...)
	if err != nil {
		return nil, err
	}
	return unawareStream{s}, nil
}

type unawareStream struct{ network.Stream }

func (s unawareStream) Read(b []byte) (int, error) {
	n, err := s.Stream.Read(b)
	time.Sleep(noticeTime)
	return n, err
}

func (s unawareStream) Write(b []byte) (int, error) {
	_, _ = s.Stream.Write(b)
	return len(b), nil
}

// redial ends the connection between two hosts, and a second later opens another.
func redial(t *testing.T, from, to host.Host) {
	t.Helper()
	if err := from.Network().ClosePeer(to.ID()); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Second)
	p2ptest.Connect(t, from, to)
}

// A node reconnects and subscribes before its plain gossipsub peer notices that the old stream has failed. The peer
// then forgets the node's topics. Messages must still pass both ways, and in a Waku network neither side is penalised.
func TestRedialBeforeThePeerNotices(t *testing.T) {
	for name, network := range map[string]Network{"msgpath": NetworkMsgpath, "waku": NetworkWaku} {
		t.Run(name, func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				n, h := start(t, Options{Network: network}), p2ptest.Host(t)
				var penalised atomic.Bool
				inspect := func(all map[peer.ID]*pubsub.PeerScoreSnapshot) {
					if s := all[n.host.ID()]; s != nil && (s.Score < 0 || s.BehaviourPenalty > 0) {
						penalised.Store(true)
					}
				}
				plain, err := pubsub.NewGossipSub(t.Context(), unawareHost{h},
					pubsub.WithGossipSubProtocols(msgpathProtocols, hasFeature),
					pubsub.WithMessageSignaturePolicy(pubsub.StrictNoSign), pubsub.WithNoAuthor(),
					pubsub.WithMessageIdFn(func(m *pubsubpb.Message) string { return network.GossipID(m.GetTopic(), m.GetData()) }),
					wakuScoring([]string{topicA}, graylistThreshold), pubsub.WithPeerScoreInspect(inspect, scoreReportInterval))
				if err != nil {
					t.Fatal(err)
				}
				joined, err := plain.Join(topicA)
				if err != nil {
					t.Fatal(err)
				}
				sub, err := joined.Subscribe()
				if err != nil {
					t.Fatal(err)
				}
				p2ptest.Connect(t, n.host, h)
				n.waitMesh(topicA, 1)

				for round := range 3 {
					redial(t, n.host, h)
					time.Sleep(2 * noticeTime)
					if err := joined.Publish(t.Context(), encode(t, sample(2*round, 8))); err != nil {
						t.Fatal(err)
					}
					n.deliveries.wait(t, "deliveries", 2*round+1)
					n.publish(topicA, sample(2*round+1, 8))
					for range 2 { // the peer gets its own message and the node's
						if _, err := sub.Next(p2ptest.Deadline(t)); err != nil {
							t.Fatalf("round %d: the peer has not got the node's message: %v", round, err)
						}
					}
				}
				time.Sleep(2 * scoreReportInterval)
				score, scored := n.Score(h.ID())
				if penalised.Load() || score < 0 || scored != (network == NetworkWaku) {
					t.Errorf("the node was penalised: %v; the peer's score is %v, %v", penalised.Load(), score, scored)
				}
			})
		})
	}
}

// A greetedHost counts the greetings, RPCs with subscriptions, that it receives.
type greetedHost struct {
	host.Host
	greetings atomic.Int64
}

func (h *greetedHost) SetStreamHandler(id protocol.ID, handle network.StreamHandler) {
	h.Host.SetStreamHandler(id, func(s network.Stream) {
		r, w := io.Pipe()
		defer w.Close()
		go func() {
			defer r.Close()
			for in, rpc := bufio.NewReader(r), new(pubsubpb.RPC); protodelim.UnmarshalFrom(in, rpc) == nil; {
				if len(rpc.GetSubscriptions()) > 0 {
					h.greetings.Add(1)
				}
			}
		}()
		handle(teedStream{s, w})
	})
}

type teedStream struct {
	network.Stream
	copy io.Writer
}

func (s teedStream) Read(b []byte) (int, error) { return io.TeeReader(s.Stream, s.copy).Read(b) }

// A node sends a greeting on each stream that it opens, and in answer to each stream that its peer opens. That must not
// loop: two nodes greet each other at most twice per connection, and neither is penalised.
func TestGreetingsDoNotLoop(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		hosts := []*greetedHost{{Host: p2ptest.Host(t)}, {Host: p2ptest.Host(t)}}
		a, b := startOn(t, hosts[0], wakuOptions), startOn(t, hosts[1], wakuOptions)
		for round := range 3 {
			redial(t, a.host, b.host)
			time.Sleep(10 * time.Second)
			a.publish(topicA, sample(2*round, 8))
			b.publish(topicA, sample(2*round+1, 8))
			expectNoLoss(t, 2*round+2, a, b)
			for i, h := range hosts {
				if n := h.greetings.Swap(0); n < 1 || n > 2 {
					t.Errorf("connection %d: node %d was greeted %d times, want once or twice", round, i, n)
				}
			}
		}
		for n, other := range map[*node]*node{a: b, b: a} {
			if score, ok := n.Score(other.host.ID()); !ok || score < 0 {
				t.Errorf("score %v, %v after two reconnects", score, ok)
			}
		}
	})
}
