package node

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
)

// handOver gives a message to b as a sender does, and returns b's answers to that and to a later question.
func handOver(t *testing.T, b *running, r archive.Row) (stored, held bool, err error) {
	t.Helper()
	a := run(t, withArchive(newShop(t), b))
	join(t, a, b, shard0)
	p2ptest.Poll(t, "the peer is known to confirm", func() bool { return a.confirmClient.Reachable(shard0) == nil })
	env, err := message.Seal(a.options.Relay.Counts, a.relay.Format(), r.Topic, r.Message, siteTest)
	if err != nil {
		t.Fatal(err)
	}
	answers, err := a.confirmClient.Resend(t.Context(), []*message.Envelope{env})
	again, _ := a.confirmClient.Held(t.Context(), []message.Key{r.Key})
	return answers[0], again[0], err
}

// A relay does not confirm what no consumer can fetch yet. A consumer that has accepted it does.
func TestFutureMessage(t *testing.T) {
	t.Parallel()
	r := oldRows(0, 1, shard0)[0]
	*r.Message.Timestamp = time.Now().Add(time.Hour).UnixNano()
	r.Key = message.Key{Timestamp: r.Message.GetTimestamp(), Hash: message.Blake3.Sum(shard0, r.Message)}
	if stored, held, err := handOver(t, run(t, syncing("memory")), r); stored || held || !errors.Is(err, delivery.ErrRefused) {
		t.Errorf("the relay answers %v, %v, %v, want a refusal", stored, held, err)
	}
	merchant, o := newShop(t), holding([]archive.Row{r}, shard0)
	o.Delivery = merchant
	b := run(t, o)
	merchant.await(t, 1)
	if stored, held, err := handOver(t, b, r); !stored || !held {
		t.Errorf("the consumer answers %v, %v, %v, want a confirmation", stored, held, err)
	}
}

// A consumer that skips history handles what a sender hands over, also if its archive has it already.
func TestResentIsNotSkipped(t *testing.T) {
	t.Parallel()
	rows := oldRows(0, 3, shard0)
	merchant, o := shopWith(t, delivery.Options{History: delivery.SkipHistory}), holding(rows[:2], shard0)
	o.Delivery = merchant
	b := run(t, o)
	for _, r := range rows[1:] {
		if stored, _, err := handOver(t, b, r); !stored {
			t.Fatal(err)
		}
		merchant.await(t, 1)
	}
	b.stop(t)
	merchant.expectEffects(t, "message 1", "message 2")
}

// lateDisk is a backend whose messages reach the disk only by Fsync.
type lateDisk struct {
	archive.Backend
	broken *atomic.Bool
}

func (d lateDisk) Fsync(context.Context) error {
	if d.broken.Load() {
		return errors.New("input/output error")
	}
	return nil
}

// The backend is behind a wrapper that has no Fsync of its own.
func TestConfirmNeedsFsync(t *testing.T) {
	t.Parallel()
	var broken atomic.Bool
	o := holding(nil, shard0)
	o.Backend = func(context.Context) (archive.Backend, error) {
		return struct{ archive.Backend }{lateDisk{archive.NewMemory(), &broken}}, nil
	}
	b := run(t, o)
	for i, r := range oldRows(0, 2, shard0) {
		broken.Store(i == 0)
		if stored, held, err := handOver(t, b, r); stored == broken.Load() || held != stored {
			t.Errorf("with fsync failing %v: got %v, %v, %v", broken.Load(), stored, held, err)
		}
	}
}

// fiveMethods hides every optional method of a backend.
type fiveMethods interface{ archive.Backend }

// A backend that was written without Fsync confirms as before, and the node says so.
func TestBackendWithoutFsync(t *testing.T) {
	t.Parallel()
	var log transcript
	o := holding(nil, shard0)
	o.Logger = log.logger()
	o.Backend = func(context.Context) (archive.Backend, error) { return struct{ fiveMethods }{archive.NewMemory()}, nil }
	if stored, held, err := handOver(t, run(t, o), oldRows(0, 1, shard0)[0]); !stored || !held {
		t.Errorf("got %v, %v, %v, want a confirmation", stored, held, err)
	}
	log.await(t, "archive backend has no Fsync")
}
