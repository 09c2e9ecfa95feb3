package node

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/protocol/ping"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/waku/lightpush"
	"github.com/msgpath/msgpath/waku/store"
)

// A leakyLink is a QUIC link from a service node that leaks streams like nwaku, to the node under test. Both relay.
type leakyLink struct {
	t             *testing.T
	node, service *running
	atService     keyChan // the messages that the service's application gets
	atNode        keyChan
	sent          int
}

func newLeakyLink(t *testing.T) *leakyLink {
	l := &leakyLink{t: t, atService: make(keyChan, 10), atNode: make(keyChan, 10)}
	quicNet := newQUICNetwork(t)
	options := func(got keyChan) Options {
		o := wakuNodeOptions()
		o.Logger = slog.New(slog.DiscardHandler)
		o.Archive = "memory"
		o.Sync = true
		o.SyncOptions.Peers = noPeers
		o.Relay.Stages = append(o.Relay.Stages, got.stage)
		return o
	}
	l.node = quicNet.run(options(l.atNode), false)
	o := options(l.atService)
	o.Peers = []string{fmt.Sprintf("%v/p2p/%v", l.node.AddrInfo().Addrs[0], l.node.ID())}
	l.service = quicNet.run(o, true)
	l.requireEveryProtocol()
	return l
}

// conn returns the node's connection to the service.
func (l *leakyLink) conn() network.Conn { return l.node.host.Network().ConnsToPeer(l.service.ID())[0] }

// requireEveryProtocol uses relay in both directions, light push, store, filter and store sync.
func (l *leakyLink) requireEveryProtocol() {
	t, ctx, service := l.t, p2ptest.Deadline(l.t), l.service.ID()
	t.Helper()
	check := func(protocol string, err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s: %v", protocol, err)
		}
	}
	requireAtBoth := func(protocol string, want []message.Key) {
		t.Helper()
		if !slices.Equal(l.atNode.take(t, 1), want) || !slices.Equal(l.atService.take(t, 1), want) {
			t.Fatalf("%s: the applications have not got %v", protocol, want)
		}
	}
	for _, n := range []*running{l.node, l.service} {
		check("relay", n.Relay().WaitMesh(ctx, shard0, 1))
		requireAtBoth("relay", send(t, n, stampedNow(l.sent)))
		l.sent++
	}

	m := stampedNow(l.sent)
	l.sent++
	_, err := lightpush.Push(ctx, l.node.Host(), service, shard0, m, lightpush.ClientOptions{})
	check("light push", err)
	requireAtBoth("light push", []message.Key{{Timestamp: m.GetTimestamp(), Hash: message.WakuSHA256.Sum(shard0, m)}})

	check("store", l.service.Archive().Flush(ctx))
	page, err := store.Query(ctx, l.node.Host(), service, store.Request{}, store.ClientOptions{})
	check("store", err)
	if len(page.Entries) != l.sent {
		t.Fatalf("store: got %d messages, want %d", len(page.Entries), l.sent)
	}

	check("filter", l.node.FilterClient().Subscribe(ctx, service, shard0, "/other/1/topic/proto"))
	check("filter", l.node.FilterClient().Ping(ctx, service))

	_, err = l.node.Syncer().Sync(ctx, service)
	check("store sync", err)
}

// The node probes a quiet QUIC connection every few seconds. Its probes must not use up the peer's streams.
func TestQuietQUICLinkKeepsWorking(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		l := newLeakyLink(t)
		first := l.conn()
		time.Sleep(time.Hour)
		if first.IsClosed() {
			t.Error("the connection was closed")
		}
		l.requireEveryProtocol()
	})
}

// libp2p resets a stream whose protocol is refused. Once such streams have used up the peer's, the node must replace
// the connection, also if that is never quiet.
func TestQUICLinkWithoutFreeStreamsIsReplaced(t *testing.T) {
	for name, isBusy := range map[string]bool{"quiet": false, "busy": true} {
		t.Run(name, func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				l := newLeakyLink(t)
				first := l.conn()
				for range nwakuStreams {
					ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
					if _, err := l.node.host.NewStream(ctx, l.service.ID(), "/refused/1.0.0"); err == nil {
						t.Fatal("the service has accepted an unknown protocol")
					}
					cancel()
				}
				deadline := time.Now().Add(busyProbeInterval + silenceTimeout + 2*silenceCheckInterval)
				for !first.IsClosed() {
					if time.Now().After(deadline) {
						t.Fatal("the connection is still open")
					}
					if isBusy {
						ephemeral := stampedNow(0)
						ephemeral.Ephemeral = new(true)
						send(t, l.service, ephemeral)
						l.atNode.take(t, 1)
						l.atService.take(t, 1)
					}
					time.Sleep(700 * time.Millisecond)
				}
				time.Sleep(2 * minRedialBackoff)
				l.requireEveryProtocol()
			})
		})
	}
}

// A peer refuses a third ping stream and warns of it, so probes must not pile up while it is slow to answer.
func TestQUICProbesDoNotPileUp(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		l := newLeakyLink(t)
		var probes atomic.Int64
		thawed := make(chan struct{})
		l.service.host.Mux().AddHandlerWithFunc("", func(protocol.ID) bool { // holds up the answer to each new stream
			probes.Add(1)
			<-thawed
			return false
		}, nil)
		l.service.host.RemoveStreamHandler(ping.ID)
		time.Sleep(silenceTimeout - time.Second)
		if n := probes.Load(); n != 1 {
			t.Errorf("%d probes are waiting, want 1", n)
		}
		close(thawed)
	})
}
