package relay

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
)

// A slowHost delays inbound streams, so that its outbound stream opens first. The outbound stream pauses after its
// first write.
type slowHost struct{ host.Host }

func (h slowHost) SetStreamHandler(id protocol.ID, handle network.StreamHandler) {
	h.Host.SetStreamHandler(id, func(s network.Stream) {
		time.Sleep(20 * time.Millisecond)
		handle(s)
	})
}

func (h slowHost) NewStream(ctx context.Context, p peer.ID, ids ...protocol.ID) (network.Stream, error) {
	s, err := h.Host.NewStream(ctx, p, ids...)
	if err != nil {
		return nil, err
	}
	return slowStream{s, sync.OnceFunc(func() { time.Sleep(200 * time.Millisecond) })}, nil
}

type slowStream struct {
	network.Stream
	pause func()
}

func (s slowStream) Write(b []byte) (int, error) {
	defer s.pause()
	return s.Stream.Write(b)
}

// A node repeats its greeting (the RPC with its subscriptions) while messages are queued for a mesh peer. The peer must
// not be led to request those messages, or it would get them twice.
func TestSecondGreetingBringsNoCopies(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		a, b := startOn(t, slowHost{p2ptest.Host(t)}, Options{}), start(t, Options{})
		p2ptest.NetworkOf(t).SetDefault(p2ptest.Link{Delay: time.Millisecond, BitsPerSecond: 20_000_000})
		p2ptest.Connect(t, a.host, b.host)
		a.waitMesh(topicA, 1)
		b.waitMesh(topicA, 1)
		a.burst(0, 5, 10_000)
		time.Sleep(5 * time.Second)
		if s := b.stats(topicA); s.Delivered != 5 || s.Received != 5 {
			t.Errorf("5 published, %d delivered, %d received", s.Delivered, s.Received)
		}
	})
}

// A peer that repeats its subscription on its first stream has missed nothing, so it gets no IHAVE.
func TestSecondGreetingGetsNoCatchUp(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		n := start(t, Options{})
		l := listen(t, n)
		l.graft(topicA)
		n.waitMesh(topicA, 1)
		time.Sleep(time.Second)
		n.publish(topicA, sample(0, 8))
		l.await("message", func(rpc *pubsubpb.RPC) bool { return len(rpc.GetPublish()) > 0 })

		l.graft(topicA)
		time.Sleep(5 * time.Second)
		for len(l.rpcs) > 0 {
			if rpc := <-l.rpcs; len(rpc.GetControl().GetIhave()) > 0 {
				t.Errorf("the peer was told of a message that it has been sent: %v", rpc)
			}
		}
	})
}

// A peer that replaces its stream must get an IHAVE of what it has missed, even if gossipsub lags. Here gossipsub
// handles a subscription from the old stream after the new stream has opened, and then forgets it. The node must not
// mistake the subscription on the new stream for a mere repeat.
func TestCatchUpBehindALaggingRouter(t *testing.T) {
	for name, endsFirst := range map[string]bool{"the old stream is replaced": false, "the old stream has ended": true} {
		t.Run(name, func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				router := newGate(t)
				lag := func(Observation) { <-router.opened } // observers run in gossipsub's event loop
				n := start(t, Options{Observers: []Observer{lag}})
				defer router.open()
				l, publisher := listen(t, n), dial(t, n)
				l.graft(topicA)
				n.waitMesh(topicA, 1)
				publisher.send(topicA, encode(t, sample(0, 8)))
				synctest.Wait()

				l.subscribe(topicA)
				synctest.Wait()
				if endsFirst {
					_ = l.stream.Close()
					synctest.Wait()
				}
				replacement := dialFrom(t, l.host, n, l.stream.Protocol())
				replacement.write(new(pubsubpb.RPC)) // a stream begins with its first write
				synctest.Wait()
				router.open()
				n.awaitPeers(0)

				missed := encode(t, sample(1, 8))
				publisher.send(topicA, missed)
				n.deliveries.wait(t, "deliveries", 2)
				replacement.subscribe(topicA)
				l.awaitHave(GossipID(topicA, missed))
			})
		})
	}
}
