package node

import (
	"context"
	"database/sql"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
)

func TestUnsafeDeliveryWithoutArchiveIsRefused(t *testing.T) {
	t.Parallel()
	for topic, want := range map[string]string{
		shard0: "would never get the messages", // a shop has a handler only for shard0
		shard1: "published messages could be lost",
	} {
		o := options(topic)
		o.Delivery = newShop(t)
		n, err := New(o)
		if err != nil {
			t.Fatal(err)
		}
		if err := n.Run(p2ptest.Deadline(t)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// A sender needs no archive if its options say whether messages are confirmed. It may have a handler too, as for a
// webhook, but cannot join that handler's topic.
func TestSenderWithoutArchive(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		options    delivery.Options
		namesRelay bool
		confirmed  uint64
	}{
		"ConfirmPeers":  {namesRelay: true, confirmed: 3},
		"Confirm":       {options: delivery.Options{Confirm: time.Minute}, confirmed: 3},
		"FireAndForget": {options: delivery.Options{FireAndForget: true}},
	} {
		t.Run(name, func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				hub, s := run(t, withSync("memory")), newSender(t, virtualDatabase(t), c.options)
				s.Handle(shard1, func(context.Context, *sql.Tx, delivery.Message) error { return nil })
				o := withDelivery(s, hub)
				o.Archive = ""
				if c.namesRelay {
					o.ConfirmPeers = o.Peers
				}
				n := run(t, o)
				connect(t, n, hub, shard0)
				s.enqueue(t, shard0, 3)
				p2ptest.Poll(t, "the outbox is empty", func() bool { return outgoing(t, s).Pending == 0 })
				p2ptest.Poll(t, "the relay has the messages", func() bool { return hub.SyncSet().Len() == 3 })
				if err := n.Join(shard1); err == nil {
					t.Error("joined a topic with a handler")
				}
				n.stop(t)
				if got := s.Stats().Confirmed; got != c.confirmed {
					t.Errorf("%d messages were confirmed, want %d", got, c.confirmed)
				}
			})
		})
	}
}

// A new consumer handles the history of its topics, also if its Database is wrapped.
func TestWrappedDatabaseSkipsNoHistory(t *testing.T) {
	t.Parallel()
	type wrapper struct{ delivery.Database[*sql.Tx] }
	if since := newSender(t, wrapper{virtualDatabase(t)}, delivery.Options{}).Since(); !since.IsZero() {
		t.Errorf("the consumer skips the messages from before %v", since)
	}
}

// ownContext runs a Delivery on a context that ends with the node's, but lacks its values.
type ownContext struct{ Delivery }

func (d ownContext) Run(ctx context.Context, publish delivery.Publisher) error {
	own, cancel := context.WithCancel(context.Background())
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	return d.Delivery.Run(own, publish)
}

// A Delivery that has not got the node's Transport would complete messages without confirmation.
func TestWrapperWithOwnContextPublishesNothing(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		hub, s := run(t, options(shard0)), newSender(t, virtualDatabase(t), delivery.Options{})
		connect(t, run(t, withDelivery(ownContext{s}, hub)), hub, shard0)
		s.enqueue(t, shard0, 1)
		s.log.await(t, "must pass on its context")
		if out := outgoing(t, s); out.Pending != 1 {
			t.Errorf("got %+v, want the message pending", out)
		}
	})
}

// A sync session finds the message in both archives, but that does not show that it is on the relay's disk.
func TestOutboxWaitsForTheRelaysFsync(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		var broken atomic.Bool
		broken.Store(true)
		o := withSync("")
		o.Backend = func(context.Context) (archive.Backend, error) {
			return fsyncBackend{archive.NewMemory(), &broken}, nil
		}
		hub, s := run(t, o), newSender(t, virtualDatabase(t), delivery.Options{})
		o = withDelivery(s, hub)
		o.SyncOptions.Settle = time.Nanosecond
		o.SyncOptions.Peers = noPeers
		n := run(t, o)
		connect(t, n, hub, shard0)
		s.enqueue(t, shard0, 1)
		s.log.await(t, "published messages are not confirmed")
		converge(t, n, hub, 1, 1)
		if out := outgoing(t, s); out.Pending != 1 {
			t.Fatalf("got %+v, want the message pending", out)
		}
		broken.Store(false)
		p2ptest.Poll(t, "the message is confirmed", func() bool { return s.Stats().Confirmed == 1 })
	})
}
