package relay

import (
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
)

// leavesOf returns Waku nodes whose only peer is the hub.
func leavesOf(t *testing.T, hub host.Host, count, shards int) (leaves []*node) {
	for range count {
		n := start(t, wakuShardOptions(shards))
		p2ptest.Connect(t, n.host, hub)
		leaves = append(leaves, n)
	}
	time.Sleep(meshTime)
	return leaves
}

// expectForwarding fails unless all leaves are in their hub's mesh, and get messages without waiting for a heartbeat.
func expectForwarding(t *testing.T, leaves []*node) {
	t.Helper()
	publishers := leaves[:2] // so that each leaf needs the hub for at least one message
	for i, n := range publishers {
		if _, err := n.Publish(t.Context(), topicA, sample(i, 8)); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(10 * time.Millisecond)
	for i, n := range leaves {
		if got := n.deliveries.load(); got != len(publishers) {
			t.Errorf("leaf %d has %d of %d messages", i, got, len(publishers))
		}
	}
}

// When a plain gossipsub hub replaces its stream to a leaf, the leaf must repeat its GRAFT. The hub has four other
// peers in its mesh, and so would not graft the leaf again.
func TestHubReplacesStream(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		h := p2ptest.Host(t)
		hub, err := pubsub.NewGossipSub(t.Context(), h, GossipOptions(counters.Set{}, wakuShardOptions(1))...)
		if err != nil {
			t.Fatal(err)
		}
		topic, err := hub.Join(topicA)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := topic.Subscribe(); err != nil {
			t.Fatal(err)
		}
		leaves := leavesOf(t, h, 5, 1)
		for _, s := range h.Network().ConnsToPeer(leaves[4].host.ID())[0].GetStreams() {
			if s.Stat().Direction == network.DirOutbound {
				_ = s.Reset()
			}
		}
		time.Sleep(pubsub.GossipSubPruneBackoff + meshTime)
		expectForwarding(t, leaves)
	})
}

// A powerCut is a stream multiplexer that simulates a power failure. Once happened is set, it discards all writes, and
// peers do not see its connections close.
type powerCut struct{ happened atomic.Bool }

func (p *powerCut) NewConn(conn net.Conn, isServer bool, scope network.PeerScope) (network.MuxedConn, error) {
	inner, outer := net.Pipe()
	go func() {
		defer conn.Close()
		defer outer.Close()
		_, _ = io.Copy(outer, conn)
		_, _ = io.Copy(io.Discard, conn)
	}()
	go func() {
		buffer := make([]byte, 4096)
		for {
			n, err := outer.Read(buffer)
			if err != nil {
				return
			}
			if !p.happened.Load() {
				_, _ = conn.Write(buffer[:n])
			}
		}
	}()
	return yamux.DefaultTransport.NewConn(inner, isServer, scope)
}

// A hub restarts while its old connections look alive. It grafts only six of its seven leaves, so the leaves must send
// their own GRAFTs on the new connections.
func TestLeavesRegraftAfterUnnoticedHubRestart(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		cut := new(powerCut)
		old := startOn(t, p2ptest.Host(t, libp2p.Muxer(yamux.ID, cut)), wakuShardOptions(1)).host
		identity := libp2p.Identity(old.Peerstore().PrivKey(old.ID()))
		leaves := leavesOf(t, old, 7, 1)
		cut.happened.Store(true)
		_ = old.Close()

		hub := startOn(t, p2ptest.Host(t, identity), wakuShardOptions(1))
		for _, n := range leaves {
			p2ptest.Connect(t, hub.host, n.host)
		}
		time.Sleep(2 * time.Second)
		expectForwarding(t, leaves)
	})
}
