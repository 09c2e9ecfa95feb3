package node

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/node/internal/confirm"
	"github.com/msgpath/msgpath/relay"
)

// converge has a begin sessions with b until their archives and sync sets have so many messages. The
// pause between two keeps within the default limit on sessions.
func converge(t *testing.T, a, b *running, inA, inB int) {
	t.Helper()
	ctx := p2ptest.Deadline(t)
	if err := a.Connect(ctx, b.AddrInfo()); err != nil {
		t.Fatal(err)
	}
	has := func(n *running, want int) bool {
		return len(archived(t, n.Archive().Keys(ctx))) == want && n.SyncSet().Len() == want
	}
	for pause := 5 * time.Millisecond; ; pause *= 2 {
		if r, err := a.Syncer().Sync(ctx, b.ID()); err != nil || r.Refused > 0 {
			t.Fatalf("%+v, %v", r, err)
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			t.Fatalf("the sync sets have %d and %d messages, want %d and %d", a.SyncSet().Len(), b.SyncSet().Len(), inA, inB)
		}
		if has(a, inA) && has(b, inB) {
			return
		}
	}
}

// A peer's other topic is not fetched, so it cannot use up the refusals that a node remembers.
func TestSyncBesideOtherTopic(t *testing.T) {
	rows := oldRows(0, 400, shard0, shard1, shard1, shard1)
	o := holding(nil, shard0)
	o.SyncOptions.Refusals = 10
	full := run(t, holding(rows, shard0, shard1))
	converge(t, run(t, o), full, 100, 400)
	converge(t, full, run(t, o), 400, 100)
}

// A node that comes back with its key and an empty or restored archive is refilled, whoever begins.
func TestSyncRefillsNewArchive(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		rows := oldRows(0, 100, shard0)
		full, first := run(t, holding(rows, shard0)), run(t, holding(nil, shard0))
		key := first.host.Peerstore().PrivKey(first.ID())
		converge(t, full, first, 100, 100)
		for _, kept := range []int{0, 60} {
			for _, answers := range []bool{true, false} {
				converge(t, full, first, 100, 100) // nothing moves: the peer has seen that they are equal
				first.stop(t)
				if err := full.host.Network().ClosePeer(first.ID()); err != nil {
					t.Fatal(err)
				}
				o := holding(rows[:kept], shard0)
				o.Identity = key
				if first = run(t, o); answers {
					converge(t, full, first, 100, 100)
				} else {
					converge(t, first, full, 100, 100)
				}
			}
		}
	})
}

// Old messages travel along a line of nodes whose neighbours were equal before.
func TestOldMessagesTravelOn(t *testing.T) {
	a, b, c := run(t, holding(oldRows(0, 10, shard0), shard0)), run(t, holding(nil, shard0)), run(t, holding(nil, shard0))
	converge(t, c, b, 0, 0)
	converge(t, b, a, 10, 10)
	converge(t, c, b, 10, 10)
}

// Archived messages of a topic are compared while the node has joined it, and only then.
func TestSyncFollowsJoinAndLeave(t *testing.T) {
	a := run(t, holding(oldRows(0, 20, shard0, shard1), shard0))
	b := run(t, holding(nil, shard0, shard1))
	converge(t, b, a, 10, 20)
	if err := a.Relay().Join(shard1); err != nil {
		t.Fatal(err)
	}
	converge(t, b, a, 20, 20)
	if err := a.Relay().Leave(shard0); err != nil {
		t.Fatal(err)
	}
	converge(t, a, run(t, holding(oldRows(20, 30, shard0), shard0, shard1)), 20, 20)
}

// A comparison confirms no message on a topic that the peer has not joined.
func TestConfirmNeedsTheTopic(t *testing.T) {
	customer, echo := openShop(t, filepath.Join(testutil.MemoryDir(t), "shop.db"), delivery.Options{Confirm: time.Hour}), make(app, 1)
	oa, ob := syncing("memory"), syncing("memory")
	oa.Delivery, oa.Relay.Stages, oa.Relay.AllowNoPeers = customer, []relay.Stage{echo.stage}, true
	oa.Relay.Topics, ob.Relay.Topics = []string{shard0, shard1}, []string{shard1}
	b := run(t, ob)
	b.host.RemoveStreamHandler(confirm.Protocol(oa.Relay.Hash)) // as of an earlier release
	oa.ConfirmPeers = []string{b.ID().String()}
	a := run(t, oa)
	customer.order(t, delivery.Message{Payload: []byte("tea")})
	echo.take(t, 1)
	converge(t, a, b, 1, 0)
	converge(t, a, b, 1, 0)
	if _, out, err := customer.Status(t.Context()); err != nil || out.Pending != 1 {
		t.Fatalf("%+v, %v, want the order pending", out, err)
	}
	if err := b.Join(shard0); err != nil {
		t.Fatal(err)
	}
	converge(t, a, b, 1, 1)
	converge(t, a, b, 1, 1)
	if _, out, err := customer.Status(t.Context()); err != nil || out.Pending != 0 {
		t.Errorf("%+v, %v, want the order confirmed", out, err)
	}
}

// Run catches up with a peer that connects, however long the interval is.
func TestSyncAfterConnect(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		seen := make(app, 10)
		oa, ob := holding(oldRows(0, 10, shard0), shard0), holding(nil, shard0)
		oa.SyncOptions.Interval, ob.Relay.Stages = time.Hour, []relay.Stage{seen.stage}
		a := run(t, oa)
		for range 2 { // the first may get the session that a node tries soon after its start
			if err := run(t, ob).Connect(p2ptest.Deadline(t), a.AddrInfo()); err != nil {
				t.Fatal(err)
			}
			seen.take(t, 10)
		}
	})
}
