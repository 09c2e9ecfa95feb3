package relay

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/multiformats/go-multiaddr"
	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/relay/internal/peerio"
)

// listener is a rawPeer that also reads what the node sends.
type listener struct {
	*rawPeer
	rpcs    chan *pubsubpb.RPC
	streams chan network.Stream
}

// listen returns a listener that has read the node's first RPC.
func listen(t *testing.T, n *node) *listener {
	t.Helper()
	return listenOn(t, p2ptest.Host(t), n)
}

func listenOn(t *testing.T, h host.Host, n *node) *listener {
	t.Helper()
	l := &listener{rpcs: make(chan *pubsubpb.RPC, 1000), streams: make(chan network.Stream, 100)}
	h.SetStreamHandler(pubsub.GossipSubID_v11, func(s network.Stream) {
		defer s.Close()
		l.streams <- s
		for in := bufio.NewReader(s); ; {
			rpc := new(pubsubpb.RPC)
			if protodelim.UnmarshalFrom(in, rpc) != nil {
				return
			}
			l.rpcs <- rpc
		}
	})
	l.rawPeer = dialFrom(t, h, n, pubsub.GossipSubID_v11)
	l.awaitTopics()
	return l
}

func (l *listener) await(what string, is func(*pubsubpb.RPC) bool) {
	l.t.Helper()
	for ctx := p2ptest.Deadline(l.t); ; {
		select {
		case rpc := <-l.rpcs:
			if is(rpc) {
				return
			}
		case <-ctx.Done():
			l.t.Fatalf("the node sends no %s", what)
		}
	}
}

func (l *listener) awaitTopics() {
	l.t.Helper()
	l.await("topics", func(rpc *pubsubpb.RPC) bool { return len(rpc.GetSubscriptions()) > 0 })
}

// awaitHave waits for an RPC with an IHAVE of id, and returns all ids in that RPC's IHAVEs.
func (l *listener) awaitHave(id string) (ids []string) {
	l.t.Helper()
	l.await("IHAVE", func(rpc *pubsubpb.RPC) bool {
		ids = nil
		for _, have := range rpc.GetControl().GetIhave() {
			ids = append(ids, have.GetMessageIDs()...)
		}
		return slices.Contains(ids, id)
	})
	return ids
}

func (n *node) awaitPeers(peers int) {
	n.t.Helper()
	p2ptest.Poll(n.t, fmt.Sprint(peers, " subscribers"), func() bool { return len(n.Peers(topicA)) == peers })
}

// sameIdentity returns another host with the key of h, as after a restart.
func sameIdentity(t *testing.T, h host.Host) host.Host {
	t.Helper()
	again, err := libp2p.New(libp2p.Identity(h.Peerstore().PrivKey(h.ID())), libp2p.NoListenAddrs, libp2p.DisableRelay(), libp2p.DisableMetrics())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = again.Close() })
	return again
}

// A node sends its greeting (the RPC with its subscriptions) only after gossipsub has added the peer
// (Host.NotePeerAdded). Otherwise the peer could answer before gossipsub is able to penalise it.
func TestGreetingFollowsAdmission(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		const id = "/gossip"
		other := p2ptest.Host(t)
		h := peerio.New(p2ptest.Host(t), peerio.Options{
			WriteLimit: 1 << 20, QueueMessages: 1000, QueueBytes: 1 << 20, MaxWait: time.Minute, MaxStall: time.Minute,
			Greeting: func(peer.ID, peerio.GreetingParams) *pubsubpb.RPC {
				return &pubsubpb.RPC{Subscriptions: []*pubsubpb.RPC_SubOpts{{Topicid: new(topicA)}}}
			},
		})
		defer h.Close()
		defer h.Drain()
		var greeted atomic.Bool
		other.SetStreamHandler(id, func(s network.Stream) {
			if _, err := s.Read(make([]byte, 1)); err == nil {
				greeted.Store(true)
			}
		})
		p2ptest.Connect(t, h.Host, other)
		if _, err := h.NewStream(t.Context(), other.ID(), id); err != nil {
			t.Fatal(err)
		}
		if <-time.After(time.Second); greeted.Load() {
			t.Error("the peer was greeted before its admission")
		}
		h.NotePeerAdded(other.ID())
		p2ptest.Poll(t, "the greeting", greeted.Load)
	})
}

// A peer whose machine has vanished reconnects while its old connection looks alive. Messages pass both ways
// immediately, and delivery continues after the old connection has ended.
func TestPeerReconnectsWhileOldConnectionLooksAlive(t *testing.T) {
	t.Parallel()
	const messages = 200
	n, crashed := start(t, Options{}), start(t, Options{})
	cable := p2ptest.NewCable(t, n.host.Addrs()[0])
	if err := crashed.host.Connect(t.Context(), peer.AddrInfo{ID: n.host.ID(), Addrs: []multiaddr.Multiaddr{cable.Addr}}); err != nil {
		t.Fatal(err)
	}
	awaitMesh(n, crashed)
	awaitMesh(crashed, n)
	oldConn := n.host.Network().ConnsToPeer(crashed.host.ID())[0]
	cable.Silence()
	newHost := sameIdentity(t, crashed.host)
	_ = crashed.host.Close()

	restarted := startOn(t, newHost, Options{})
	p2ptest.Connect(t, restarted.host, n.host)
	restarted.waitMesh(topicA, 1)
	// gossipsub forgets the peer's topics when the old stream ends. So the restarted peer publishes first: once its
	// messages have arrived, its new subscription has too.
	restarted.burst(0, messages, 100)
	expectNoLoss(t, messages, n, restarted)
	n.burst(messages, 2*messages, 100)
	expectNoLoss(t, 2*messages, n, restarted)
	if oldConn.IsClosed() {
		t.Fatal("the messages have waited for the end of the old connection")
	}

	closed := make(chan struct{})
	n.host.Network().Notify(&network.NotifyBundle{DisconnectedF: func(_ network.Network, c network.Conn) {
		if c == oldConn {
			close(closed)
		}
	}})
	cable.Cut()
	<-closed
	n.burst(2*messages, 3*messages, 100)
	expectNoLoss(t, 3*messages, n, restarted)
}

// A stopping node sends no PRUNE, whose backoff would keep it out of its peers' meshes after a restart.
func TestRestartKeepsMesh(t *testing.T) {
	n := start(t, Options{})
	l := listen(t, n)
	l.graft(topicA)
	n.waitMesh(topicA, 1)
	n.closeAndCheck()
	for len(l.rpcs) > 0 {
		if rpc := <-l.rpcs; len(rpc.GetControl().GetPrune()) > 0 {
			t.Errorf("the node has sent %v", rpc)
		}
	}
}

// A peer that resets the node's stream stays a subscriber, and gets the node's topics on each new stream. Plain
// gossipsub would give up after four resets.
func TestStreamIsReplaced(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		n := start(t, Options{})
		l := listen(t, n)
		l.graft(topicA)
		n.waitMesh(topicA, 1)
		for range 5 {
			_ = (<-l.streams).Reset()
			l.awaitTopics()
		}
		n.publish(topicA, sample(0, 8))
		l.await("message", func(rpc *pubsubpb.RPC) bool { return len(rpc.GetPublish()) > 0 })
	})
}

// A plain gossipsub peer forgets the node's topics when the peer's own stream fails. So the node sends them again when
// the peer opens a new stream.
func TestTopicsAreResentWhenPeerOpensNewStream(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		n := start(t, Options{})
		l := listen(t, n)
		l.graft(topicA)
		n.waitMesh(topicA, 1)
		time.Sleep(time.Second)
		for len(l.rpcs) > 0 { // discard the topics that were sent in answer to the first stream
			<-l.rpcs
		}
		_ = l.stream.Reset()
		dialFrom(t, l.host, n, pubsub.GossipSubID_v11).subscribe(topicA)
		l.awaitTopics()
	})
}

// If gossipsub has forgotten the topics of a connected peer, the node resets the peer's stream, so that the peer
// subscribes again on a new one.
func TestForgottenPeerAnnouncesAgain(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		n := start(t, Options{})
		l := listen(t, n)
		l.graft(topicA)
		n.waitMesh(topicA, 1)
		l.host.RemoveStreamHandler(pubsub.GossipSubID_v11) // the node cannot replace its stream, and drops the peer
		_ = (<-l.streams).Reset()
		n.awaitPeers(0)
		l.host.SetStreamHandler(pubsub.GossipSubID_v11, func(s network.Stream) { _, _ = io.Copy(io.Discard, s) })
		_ = l.stream.SetReadDeadline(time.Now().Add(time.Minute))
		if _, err := l.stream.Read(make([]byte, 1)); !errors.Is(err, network.ErrReset) {
			t.Fatalf("the peer's stream was not reset: %v", err)
		}
		dialFrom(t, l.host, n, pubsub.GossipSubID_v11).subscribe(topicA)
		n.awaitPeers(1)
	})
}

// gossipsub sends a peer nothing while the peer replaces its stream. The peer then gets an IHAVE of what it missed.
func TestPeerReplacesStream(t *testing.T) {
	n := start(t, Options{AllowNoPeers: true})
	l := listen(t, n)
	l.graft(topicA)
	n.waitMesh(topicA, 1)
	_ = l.stream.Reset()
	n.awaitPeers(0)
	n.publish(topicA, sample(0, 8))
	n.deliveries.wait(t, "deliveries", 1)
	dialFrom(t, l.host, n, pubsub.GossipSubID_v11).subscribe(topicA)
	l.awaitHave(GossipID(topicA, encode(t, sample(0, 8))))
}

// A peer whose new stream does not subscribe to a topic is no subscriber, even if it is still in the topic's mesh.
func TestPeerReturnsWithoutItsSubscription(t *testing.T) {
	n := start(t, Options{})
	l := listen(t, n)
	l.graft(topicA)
	n.waitMesh(topicA, 1)
	dialFrom(t, l.host, n, pubsub.GossipSubID_v11).subscribe(topicB)
	n.awaitPeers(0)
	if _, err := n.Publish(t.Context(), topicA, sample(0, 8)); !errors.Is(err, ErrNoPeers) {
		t.Errorf("publish: %v, want ErrNoPeers", err)
	}
}

// refusingHost is a host whose first calls of NewStream fail.
type refusingHost struct {
	host.Host
	refusals atomic.Int64
}

func (h *refusingHost) NewStream(ctx context.Context, p peer.ID, ids ...protocol.ID) (network.Stream, error) {
	if h.refusals.Add(-1) >= 0 {
		return nil, network.ErrResourceLimitExceeded
	}
	return h.Host.NewStream(ctx, p, ids...)
}

// A node retries when it cannot open a stream to a connected peer.
func TestFirstStreamsFail(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		h := &refusingHost{Host: p2ptest.Host(t)}
		h.refusals.Store(4)
		a, b := startOn(t, h, Options{}), start(t, Options{})
		connect(t, b, a)
		a.publish(topicA, sample(0, 8))
		b.deliveries.wait(t, "deliveries", 1)
	})
}

// A peer that disconnects leaves the mesh, even if the node never had a stream to it.
func TestDepartedLeavesMesh(t *testing.T) {
	n := start(t, Options{})
	departs, other := dial(t, n), dial(t, n)
	departs.graft(topicA)
	n.waitMesh(topicA, 1)
	_ = departs.host.Close()
	for ctx := p2ptest.Deadline(t); n.stats(topicA).Mesh > 0; n.syncEventLoop(t) {
		if other.subscribe(topicB); ctx.Err() != nil {
			t.Fatal("the peer is still in the mesh")
		}
	}
}
