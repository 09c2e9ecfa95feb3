package relay

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/caller"
	"github.com/msgpath/msgpath/message"
)

// deliverLocally gives a submitted message to the local consumers, once, when no peer is subscribed. It bypasses
// gossipsub, which would take the message for sent and ignore a retry.
func (t *topic) deliverLocally(ctx context.Context, env *message.Envelope) error {
	r := t.relay
	if counters.Enabled {
		defer counters.Label(r.opts.Counts, sitePublish).End()
	}
	if err := t.checkOwn(ctx, env); err != nil {
		return err
	}
	if caller.Of(ctx).BlocksHandler() {
		return t.deliverLocallyLater(ctx, env)
	}
	select { // before the claim, so that a retry is delivered
	case t.turn <- struct{}{}:
		defer func() { <-t.turn }()
	case <-ctx.Done():
		return errNoTurn
	case <-time.After(r.stallTimeout):
		return errNoTurn
	}
	claimed, err := t.claimOwn(env)
	if claimed {
		t.dispatch(t.handler.ctx, env, "", r.opts.Store) // a client that hangs up must not cut this short
	}
	return err
}

var errNoTurn = fmt.Errorf("%w: this node's store or stages take no message", ErrBusy)

// deliverLocallyLater finishes deliverLocally for a stage, which must not wait for the turn that it may hold itself.
func (t *topic) deliverLocallyLater(ctx context.Context, env *message.Envelope) error {
	if !t.intake.begin() { // the topic is not left before the message is dispatched
		return ErrNotJoined
	}
	if t.takeSlot(ctx, caller.Of(ctx), time.Now().Add(t.relay.admissionTimeout())) != nil {
		t.intake.end()
		return errNoTurn
	}
	claimed, err := t.claimOwn(env)
	go func() {
		defer t.intake.end()
		t.turn <- struct{}{}
		defer func() { <-t.turn }()
		t.handling.done()
		if claimed {
			t.dispatch(t.handler.ctx, env, "", t.relay.opts.Store)
		}
	}()
	return err
}

// claimOwn reports whether a message of deliverLocally is new to the consumers. If so, it is counted and must be dispatched.
func (t *topic) claimOwn(env *message.Envelope) (bool, error) {
	r := t.relay
	// From here on the handler claims its messages too, so that only one of us delivers a message that
	// gossip brings meanwhile.
	r.lastLocal.Store(time.Now().UnixNano())
	id := gossipID(r.opts.Counts, r.opts.Network)(&pubsubpb.Message{Topic: &t.name, Data: env.Bytes()})
	switch known := r.accepted.Has(id); {
	case known && t.acceptedElsewhere(env.Bytes()):
		return false, ErrOtherTopic
	case known, !t.claim(id):
		return false, nil
	}
	t.published.Add(1)
	t.publishedBytes.Add(uint64(len(env.Bytes())))
	env.SetArrival(message.Arrival{At: time.Now().UnixNano()})
	return true, nil
}

// checkOwn refuses what Publish would refuse, for a message that does not pass the topic's validator.
func (t *topic) checkOwn(ctx context.Context, env *message.Envelope) error {
	cause, err := t.check(ctx, env)
	switch {
	case cause == DropLeft:
		return fmt.Errorf("%w: the validators have not answered", ErrBusy)
	case err != nil:
		return err
	}
	return t.relay.checkFits(&pubsubpb.Message{Topic: &t.name, Data: env.Bytes()})
}

// claim reports whether the message with a gossip id is new to the consumers, and notes that they
// get it. While deliverLocally is not in use, gossipsub's cache answers that alone.
func (t *topic) claim(id string) bool {
	r := t.relay
	last := r.lastLocal.Load()
	if last == 0 || id == "" || time.Since(time.Unix(0, last)) > r.opts.SeenTTL { // an injected message has no id
		return true
	}
	return r.accepted.Add("delivered " + id + t.name)
}

// submitUnjoined sends a message to the subscribers of a topic that this node has not joined. This
// node's consumers do not get it. The number is that of Submit.
func (r *Relay) submitUnjoined(ctx context.Context, env *message.Envelope) (peers int, err error) {
	t := &topic{name: env.Topic(), relay: r, validators: r.opts.Validators}
	select {
	case <-r.Ready():
	default:
		return 0, ErrNotJoined
	}
	if !r.rules.sendsOutside || len(t.recipients()) == 0 {
		return 0, ErrNotJoined
	}
	if err := t.checkOwn(ctx, env); err != nil {
		return 0, err
	}
	if t.acceptedElsewhere(env.Bytes()) {
		return 0, ErrOtherTopic
	}
	r.joining.Lock() // gossipsub allows one handle for a topic
	defer r.joining.Unlock()
	if r.ended.Load() {
		return 0, ErrNotJoined
	}
	before := t.recipients()
	if len(before) > 0 && !slices.ContainsFunc(before, r.takesNow) {
		return 0, fmt.Errorf("%w: no link to a subscriber can carry it in time", ErrBusy)
	}
	handle, err := r.gossip.Join(t.name)
	if err != nil {
		return 0, fmt.Errorf("%w: the topic is being joined", ErrBusy)
	}
	if err := errors.Join(handle.Publish(ctx, env.Bytes()), handle.Close()); err != nil {
		return 0, err
	}
	duplicate := !t.acceptOnce(wakuGossipID(r.opts.Counts)(&pubsubpb.Message{Data: env.Bytes()})) // gossipsub does not say
	if peers, err = t.finishSubmit(env, before, duplicate); errors.Is(err, ErrDuplicate) {
		return peers, nil
	}
	return peers, err
}
