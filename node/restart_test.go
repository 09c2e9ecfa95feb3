package node

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/filter"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/relay"
)

// reusableBackend is an in-memory backend that outlives its node. A recount of its rows takes recountTime.
type reusableBackend struct {
	archive.Backend
	recountTime time.Duration
}

func (l reusableBackend) open(context.Context) (archive.Backend, error) { return l, nil }

func (l reusableBackend) Recount(context.Context) error {
	time.Sleep(l.recountTime)
	return nil
}

func (reusableBackend) Close() error { return nil }

// aged returns message i with a timestamp that lies age in the past.
func aged(i int, age time.Duration) *pb.WakuMessage {
	m := numbered(i)
	m.Timestamp = new(time.Now().Add(-age).UnixNano())
	return m
}

func syncWith(t *testing.T, n, with *running) {
	t.Helper()
	connect(t, n, with, shard0)
	if _, err := n.Syncer().Sync(t.Context(), with.ID()); err != nil {
		t.Fatal(err)
	}
}

// A restarted node pushes the recent messages that it missed while it was down, because a light client reconnects and
// queries the store before store-sync has fetched them. A new node pushes none.
func TestRestartPushesMissedMessages(t *testing.T) {
	for name, restarted := range map[string]bool{"restarted node": true, "new node": false} {
		t.Run(name, func(t *testing.T) {
			inBothNetworks(t, func(t *testing.T, o Options) {
				a := run(t, o)
				o.Archive = ""
				o.Backend = reusableBackend{Backend: archive.NewMemory()}.open
				o.Filter = new(filter.Options)
				b := run(t, o)
				if restarted {
					archiveOnly(t, b, aged(0, time.Hour))
				}
				b.stop(t)
				archiveOnly(t, a, aged(1, 11*time.Minute))
				missed := []message.Key{archiveOnly(t, a, aged(2, 9*time.Minute)), archiveOnly(t, a, aged(3, time.Second))}

				b = run(t, o)
				light, pushed := newLight(t, b)
				if err := light.Subscribe(t.Context(), b.ID(), shard0, numbered(0).ContentTopic); err != nil {
					t.Fatal(err)
				}
				syncWith(t, b, a)
				time.Sleep(time.Second)
				if !restarted {
					missed = nil
				}
				sameTime := func(a, b message.Key) bool { return a.Timestamp == b.Timestamp } // the hashes may differ
				if got := pushed.take(t, len(pushed)); !slices.EqualFunc(got, missed, sameTime) || b.Archive().Stats().Stored != 3 {
					t.Errorf("pushed %v, want %v: %+v", got, missed, b.Archive().Stats())
				}
			})
		})
	}
}

// The node has missed more messages than the queue of its slow light client holds. Only missed messages are dropped.
func TestRestartKeepsLiveMessages(t *testing.T) {
	inBothNetworks(t, func(t *testing.T, o Options) {
		const missed, live, size = 100, 20, 140_000
		large := func(i int, age time.Duration) *pb.WakuMessage {
			m := aged(i, age)
			m.Payload = append(m.Payload, make([]byte, size)...)
			return m
		}
		o.Relay.Path = relay.PathZerocopy
		a := run(t, o)
		o.Archive = ""
		o.Backend = reusableBackend{Backend: archive.NewMemory()}.open
		o.Filter = new(filter.Options)
		b := run(t, o)
		archiveOnly(t, b, aged(-1, time.Hour))
		b.stop(t)
		for i := range missed {
			archiveOnly(t, a, large(i, time.Minute))
		}

		b = run(t, o)
		started := time.Now().UnixNano()
		var gotLive, gotMissed atomic.Uint64
		light := newLightWith(t, b, filter.ClientOptions{Handle: func(_ peer.ID, env *message.Envelope) {
			if env.Decoded().GetTimestamp() >= started {
				gotLive.Add(1)
			} else {
				gotMissed.Add(1)
			}
			time.Sleep(500 * time.Millisecond)
		}})
		if err := light.Subscribe(t.Context(), b.ID(), shard0, numbered(0).ContentTopic); err != nil {
			t.Fatal(err)
		}
		syncWith(t, b, a)
		for i := range live {
			if _, err := b.Relay().Publish(t.Context(), shard0, large(i, 0)); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		dropped := b.Filter().Stats().Dropped[filter.DropQueue]
		if gotLive.Load() != live || dropped == 0 || gotMissed.Load()+dropped != missed {
			t.Errorf("%d of %d live messages; of %d missed ones, %d arrived and %d were dropped", gotLive.Load(), live, missed, gotMissed.Load(), dropped)
		}
	})
}

// The missed messages fill the stream to a slow light client, so a push blocks for longer than a request's timeout.
func TestRestartLosesNoPushToBusyClient(t *testing.T) {
	inBothNetworks(t, func(t *testing.T, o Options) {
		const missed, live, size = 100, 20, 4000
		padded := func(i int, age time.Duration) *pb.WakuMessage {
			m := aged(i, age)
			m.Payload = append(m.Payload, make([]byte, size)...)
			return m
		}
		a := run(t, o)
		o.Archive = ""
		o.Backend = reusableBackend{Backend: archive.NewMemory()}.open
		o.Filter = new(filter.Options)
		b := run(t, o)
		archiveOnly(t, b, aged(-1, time.Hour))
		b.stop(t)
		for i := range missed {
			archiveOnly(t, a, padded(i, time.Minute))
		}

		b = run(t, o)
		light := newLightWith(t, b, filter.ClientOptions{Handle: func(peer.ID, *message.Envelope) { time.Sleep(500 * time.Millisecond) }})
		if err := light.Subscribe(t.Context(), b.ID(), shard0, numbered(0).ContentTopic); err != nil {
			t.Fatal(err)
		}
		syncWith(t, b, a)
		for i := range live {
			if _, err := a.Relay().Publish(t.Context(), shard0, padded(i, 0)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		time.Sleep(time.Minute)
		if got := light.Stats().Delivered; got != missed+live {
			t.Errorf("%d of %d messages arrived: %+v", got, missed+live, b.Filter().Stats())
		}
	})
}

// The peer keeps more history than the node, whose archive is full and slow to count its rows.
func TestRestartFetchesNoPrunedMessages(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		const messages, kept = 30, 10
		o := withSync("")
		o.Backend, o.Retention.Count = reusableBackend{archive.NewMemory(), 10 * time.Second}.open, kept
		a, b := run(t, withSync("memory")), run(t, o)
		for i := range messages {
			archiveOnly(t, a, numbered(i))
			archiveOnly(t, b, numbered(i))
		}
		time.Sleep(20 * time.Second)
		b.stop(t)

		b = run(t, o)
		syncWith(t, b, a)
		if held, fetched := b.SyncSet().Len(), b.Syncer().Stats().Received; held != kept || fetched != 0 {
			t.Errorf("the node holds %d messages and has fetched %d, want %d and 0", held, fetched, kept)
		}
	})
}

func TestCloseWithSlowFailingStage(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		const messages = 100
		webhook := func(context.Context, *message.Envelope) error {
			time.Sleep(2 * time.Second)
			return errors.New("timeout")
		}
		o, logged := withSync("memory"), make(keyChan, messages)
		o.Relay.AllowNoPeers, o.Relay.Stages = true, []relay.Stage{webhook, logged.stage}
		n := run(t, o)
		publish(t, n, shard0, 0, messages)
		began := time.Now()
		n.stop(t)
		if took := time.Since(began); took > 30*time.Second || len(logged) != messages {
			t.Errorf("Close took %v, and the healthy stage got %d of %d", took, len(logged), messages)
		}
	})
}
