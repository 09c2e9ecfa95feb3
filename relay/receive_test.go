package relay

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
)

var siteRecover = counters.NewSite("relaytest.recover")

// recovered returns sample i as a caller of Receive would pass it: in an Envelope that is already decoded and hashed.
func (n *node) recovered(i int) *message.Envelope {
	n.t.Helper()
	env := message.Wrap(n.opts.Counts, n.Format(), topicA, encode(n.t, sample(i, 8)))
	if _, err := env.Hash(siteRecover); err != nil {
		n.t.Fatal(err)
	}
	return env
}

// A message given to Receive passes the validators, the store and the stages once, and is not forwarded. Refused
// messages are counted.
func TestReceive(t *testing.T) {
	for _, path := range paths {
		t.Run(path.String(), func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				var calls atomic.Int64
				opts, store := withMemStore(Options{Path: path, Validators: []Validator{func(_ context.Context, env *message.Envelope) error {
					calls.Add(1)
					if m, _ := env.Message(siteAsk); m.GetTimestamp()%10 == 3 {
						return errRefused
					}
					return nil
				}}})
				a, b := pair(t, opts, Options{Path: path})
				store.relay = a.Relay
				for i := range 5 {
					err := a.Receive(t.Context(), a.recovered(i))
					if wrong := i == 3; wrong != errors.Is(err, ErrRejected) || !wrong && err != nil {
						t.Errorf("message %d: %v", i, err)
					}
				}
				if err := a.Receive(t.Context(), a.recovered(0)); err != nil {
					t.Errorf("a message that the store has: %v", err)
				}
				b.publish(topicA, sample(4, 8)) // new to a's gossipsub, but a duplicate to its store
				b.publish(topicA, sample(5, 8))
				a.seen[Received].wait(t, "copies", 2)
				a.deliveries.wait(t, "deliveries", 5)
				a.awaitValidation(t, topicA)
				a.closeAndCheck()
				b.closeAndCheck()
				s := a.stats(topicA)
				if s.Recovered != 6 || s.Delivered != 5 || s.Known != 2 || calls.Load() != 8 || len(store.stored) != 5 {
					t.Errorf("%d stored, %d validations, %+v", len(store.stored), calls.Load(), s)
				}
				expectCauses(t, s, map[Cause]uint64{RejectValidator: 1})
				if r := b.stats(topicA).Received; r != 0 || s.Sent != 0 {
					t.Errorf("%d forwarded, %d arrived", s.Sent, r)
				}
			})
		})
	}
}

// Receive calls Options.Restore instead of Options.Store, and returns its error.
func TestReceiveCallsRestore(t *testing.T) {
	never := func(context.Context, *message.Envelope) error { t.Error("Store was called"); return nil }
	refusing := func(context.Context, *message.Envelope) error { return errRefused }
	n := start(t, Options{Store: never, Restore: refusing})
	if err := n.Receive(t.Context(), n.recovered(0)); !errors.Is(err, errRefused) {
		t.Errorf("receive: %v, want the store's error", err)
	}
	n.closeAndCheck()
	expectCauses(t, n.stats(topicA), map[Cause]uint64{DropStore: 1})
}

// A caller can tell the reasons for Receive's errors apart with errors.Is.
func TestReceiveRefuses(t *testing.T) {
	n := start(t, Options{})
	other := message.Wrap(n.opts.Counts, n.Format(), "never joined", nil)
	if err := n.Receive(t.Context(), other); !errors.Is(err, ErrNotJoined) {
		t.Errorf("topic that is not joined: %v", err)
	}
	nothing := message.Wrap(n.opts.Counts, n.Format(), topicA, nil)
	if err := n.Receive(t.Context(), nothing); !errors.Is(err, ErrRejected) || !errors.Is(err, message.ErrNoContentTopic) {
		t.Errorf("no message: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := n.Receive(ctx, n.recovered(0)); !errors.Is(err, context.Canceled) || errors.Is(err, ErrRejected) || errors.Is(err, ErrNotJoined) {
		t.Errorf("ended context: %v, want the context's error and no refusal", err)
	}
	n.closeAndCheck()
	if err := n.Receive(t.Context(), n.recovered(1)); !errors.Is(err, ErrNotJoined) {
		t.Errorf("closed relay: %v", err)
	}
	expectCauses(t, n.stats(topicA), map[Cause]uint64{RejectTopic: 1, DropLeft: 1})
}

// If the caller's context ends during validation, Receive returns the context's error, and not ErrRejected.
func TestReceiveReturnsContextError(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	n := start(t, Options{Validators: []Validator{func(ctx context.Context, _ *message.Envelope) error {
		cancel()
		return errRefused // a cancelled validator may return any error
	}}})
	err := n.Receive(ctx, n.recovered(0))
	if !errors.Is(err, context.Canceled) || errors.Is(err, ErrRejected) || errors.Is(err, ErrNotJoined) {
		t.Errorf("receive: %v, want the context's error and no refusal", err)
	}
	n.closeAndCheck()
	expectCauses(t, n.stats(topicA), map[Cause]uint64{DropLeft: 1})
}

// Receive does not decode or hash an Envelope again, except that on PathBaseline each consumer computes its own hash.
func TestReceiveCounts(t *testing.T) {
	if !counters.Enabled {
		t.Skip("this build does not count")
	}
	for _, path := range paths {
		t.Run(path.String(), func(t *testing.T) {
			counts := counters.New()
			opts, store := withMemStore(Options{Path: path, Counts: counts, Stages: []Stage{askHash}})
			n := start(t, opts)
			store.relay = n.Relay
			env := n.recovered(0)
			before := counters.Load(counts)
			if err := n.Receive(t.Context(), env); err != nil {
				t.Fatal(err)
			}
			n.closeAndCheck()
			want := uint64(0)
			if path == PathBaseline {
				want = 2 // the store, and the stage
			}
			got := counters.Total(counters.Since(before, counters.Load(counts)))
			if got.Hashes != want || got.Decodes != 0 {
				t.Errorf("%+v, want %d hashes and no decode", got, want)
			}
		})
	}
}
