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

// resendTo sends r to b over the confirm protocol. stored and err are the results of Resend, and held is the result of
// a later call of Held.
func resendTo(t *testing.T, b *running, r archive.Row) (stored, held bool, err error) {
	t.Helper()
	a := run(t, withDelivery(newShop(t), b))
	connect(t, a, b, shard0)
	p2ptest.Poll(t, "the peer is known to confirm", func() bool { return a.confirmClient.Reachable(shard0) == nil })
	env, err := message.Seal(a.options.Relay.Counts, a.relay.Format(), r.Topic, r.Message, siteTest)
	if err != nil {
		t.Fatal(err)
	}
	answers, err := a.confirmClient.Resend(t.Context(), []*message.Envelope{env})
	again, _ := a.confirmClient.Held(t.Context(), []message.Key{r.Key})
	return answers[0], again[0], err
}

// A relay does not confirm a message with a future timestamp, which no consumer can fetch yet. A consumer that has
// accepted the message does confirm it.
func TestFutureMessage(t *testing.T) {
	t.Parallel()
	r := oldRows(0, 1, shard0)[0]
	*r.Message.Timestamp = time.Now().Add(time.Hour).UnixNano()
	r.Key = message.Key{Timestamp: r.Message.GetTimestamp(), Hash: message.Blake3.Sum(shard0, r.Message)}
	if stored, held, err := resendTo(t, run(t, withSync("memory")), r); stored || held || !errors.Is(err, delivery.ErrRefused) {
		t.Errorf("the relay answers %v, %v, %v, want a refusal", stored, held, err)
	}
	merchant, o := newShop(t), withRows([]archive.Row{r}, shard0)
	o.Delivery = merchant
	b := run(t, o)
	merchant.await(t, 1)
	if stored, held, err := resendTo(t, b, r); !stored || !held {
		t.Errorf("the consumer answers %v, %v, %v, want a confirmation", stored, held, err)
	}
}

// A consumer that skips history still handles an old message that a sender resends, even if it is already archived.
func TestResentIsNotSkipped(t *testing.T) {
	t.Parallel()
	rows := oldRows(0, 3, shard0)
	merchant, o := shopWith(t, delivery.Options{History: delivery.SkipHistory}), withRows(rows[:2], shard0)
	o.Delivery = merchant
	b := run(t, o)
	for _, r := range rows[1:] {
		if stored, _, err := resendTo(t, b, r); !stored {
			t.Fatal(err)
		}
		merchant.await(t, 1)
	}
	b.stop(t)
	merchant.expectEffects(t, "message 1", "message 2")
}

// fsyncBackend is a backend whose Fsync fails while broken is set.
type fsyncBackend struct {
	archive.Backend
	broken *atomic.Bool
}

func (d fsyncBackend) Fsync(context.Context) error {
	if d.broken.Load() {
		return errors.New("input/output error")
	}
	return nil
}

// A message is confirmed only if Fsync succeeds, even if the backend is behind a wrapper.
func TestConfirmNeedsFsync(t *testing.T) {
	t.Parallel()
	var broken atomic.Bool
	o := withRows(nil, shard0)
	o.Backend = func(context.Context) (archive.Backend, error) {
		return struct{ archive.Backend }{fsyncBackend{archive.NewMemory(), &broken}}, nil
	}
	b := run(t, o)
	for i, r := range oldRows(0, 2, shard0) {
		broken.Store(i == 0)
		if stored, held, err := resendTo(t, b, r); stored == broken.Load() || held != stored {
			t.Errorf("with fsync failing %v: got %v, %v, %v", broken.Load(), stored, held, err)
		}
	}
}
