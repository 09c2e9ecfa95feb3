package relay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message"
)

// published goes along with a message of this node's own, from Publish through
// gossipsub to the validator and the handler.
type published struct {
	env      *message.Envelope // sealed; the validator removes it where the handler decodes for itself
	arrival  message.Arrival
	size     int   // as admit has counted it
	encoded  bool  // published by PublishBytes
	accepted bool  // the validator has accepted the message
	refusal  error // why the validator has refused it
}

// Why a message is refused though it is valid.
var (
	errLeft  = fmt.Errorf("%w any more", ErrNotJoined)
	errKnown = fmt.Errorf("accepted before: %w", ErrDuplicate)
)

// validate is the topic's only gossipsub validator. It decides whether a message is
// delivered to this node and forwarded to others. Messages that this node publishes
// pass it too; they carry a *published.
func (t *topic) validate(ctx context.Context, m *pubsub.Message) pubsub.ValidationResult {
	own, _ := m.ValidatorData.(*published)

	// 1. Take the Envelope that Publish has sealed, or make one for a peer's bytes.
	arrival := arrivalOf(m, own)
	env := t.envelope(m, own)
	env.SetArrival(arrival)

	// 2. Decode the message and ask the application's validators.
	if cause, err := t.check(ctx, env); err != nil {
		return t.refuse(m, own, cause, err)
	}

	// 3. Accept the message, unless the topic is being left.
	if !t.intake.accept(m) {
		return t.refuse(m, own, DropLeft, errLeft)
	}

	// 4. Accept it once. gossipsub validates a message twice that is received and
	// published at the same time, and delivers it once.
	if !t.acceptOnce(m.ID) {
		t.intake.markQueued(m)
		return t.refuse(m, own, RejectIgnored, errKnown)
	}

	// 5. Wait for a place in the handler's queue, as Publish has done for its own.
	if own == nil && t.handling.take(ctx) != nil { // a node whose database is away still forwards
		t.handling.force()
	}

	// 6. Pass it on, unless no RPC can hold it. gossipsub neither forwards nor announces a local message.
	if err := t.relay.checkFits(m.Message); err != nil {
		m.Local = true
		t.unforwarded.Add(1)
		if n := t.relay.oversized.Due(); n > 0 {
			t.relay.opts.Logger.Warn("message delivered but not forwarded", "topic", t.name, "peer", m.ReceivedFrom, "error", err, "messages", n)
		}
	} else {
		t.recent.add(m.ID, time.Now().UnixNano())
	}

	// 7. Hand the Envelope to the handler, or only its arrival where the handler decodes for itself.
	switch {
	case own != nil:
		own.accepted, own.arrival = true, arrival
	case t.relay.opts.Path >= PathZerocopy:
		m.ValidatorData = env
	default:
		m.ValidatorData = arrival
	}
	return pubsub.ValidationAccept
}

// acceptOnce reports whether an id is new. Waku's ids do not cover the topic, so that is noted too.
func (t *topic) acceptOnce(id string) bool {
	r := t.relay
	if !r.rules.idOmitsTopic {
		return r.accepted.Add(id)
	}
	r.accepting.Lock()
	defer r.accepting.Unlock()
	if !r.accepted.Add(id) {
		return false
	}
	r.accepted.Add(id + t.name)
	return true
}

// acceptedElsewhere reports whether these bytes were accepted on another topic under the same id.
func (t *topic) acceptedElsewhere(data []byte) bool {
	r := t.relay
	if !r.rules.idOmitsTopic {
		return false
	}
	id := wakuGossipID(r.opts.Counts)(&pubsubpb.Message{Data: data})
	r.accepting.Lock()
	defer r.accepting.Unlock()
	return r.accepted.Has(id) && !r.accepted.Has(id+t.name)
}

// arrivalOf returns the arrival of a message that is being validated. The message may wait
// for long afterwards, behind a store that is away.
func arrivalOf(m *pubsub.Message, own *published) message.Arrival {
	if own != nil && own.encoded { // stamped at any time before: it is no reading of a clock
		return message.Arrival{}
	}
	a := message.Arrival{At: time.Now().UnixNano()}
	if own == nil {
		a.From = string(m.ReceivedFrom)
	}
	return a
}

// envelope returns the Envelope of a message. On path zerocopy gossipsub's id has cost a
// pass over the payload, and the Envelope reuses the digest. Publish has left its own hash
// to this step for the same reason.
func (t *topic) envelope(m *pubsub.Message, own *published) *message.Envelope {
	var env *message.Envelope
	if own != nil {
		env = own.env
	} else {
		env = t.relay.wrap(t.name, m.GetData())
	}
	if t.relay.opts.Path < PathZerocopy {
		if own != nil {
			own.env = nil // the handler decodes for itself
		}
		return env
	}
	if digest, ok := payloadDigest(m.ID); ok {
		env.ReusePayloadDigest(digest, siteGossipID)
	}
	if own != nil {
		_, _ = env.Hash(sitePublish) // a sealed message has no error
	}
	return env
}

// check decodes a message and asks the application's validators in order. An error
// comes with the cause by which the refusal is counted.
func (t *topic) check(ctx context.Context, env *message.Envelope) (Cause, error) {
	if counters.Enabled {
		defer counters.Label(t.relay.opts.Counts, siteValidator).End()
	}
	if ctx.Err() != nil {
		return DropLeft, errLeft
	}
	m, err := env.Message(siteValidator)
	if err != nil {
		return decodeCause(err), err
	}
	if t.relay.rules.wakuMessages && len(m.GetPayload()) == 0 { // nwaku forwards it, go-waku penalises that
		return RejectIgnored, message.ErrNoPayload
	}
	for _, v := range t.validators {
		err := v(ctx, env)
		switch {
		case err == nil:
		case ctx.Err() != nil: // which may be the validator's only reason
			return DropLeft, errLeft
		case errors.Is(err, ErrIgnore):
			return RejectIgnored, fmt.Errorf("ignored by validator: %w", err)
		default:
			return RejectValidator, fmt.Errorf("rejected by validator: %w", err)
		}
	}
	return 0, nil
}

// refuse counts a peer's message that is not accepted, and returns gossipsub's
// verdict on it. Publish counts this node's own messages.
func (t *topic) refuse(m *pubsub.Message, own *published, cause Cause, err error) pubsub.ValidationResult {
	switch {
	case own != nil:
		own.refusal = err
	case errors.Is(err, errKnown):
		t.duplicates.Add(1)
	default:
		t.add(cause)
		t.relay.opts.Logger.Debug("message refused", "topic", t.name, "peer", m.ReceivedFrom, "cause", cause.String(), "error", err)
	}
	if t.relay.opts.blames(cause) {
		return pubsub.ValidationReject
	}
	return pubsub.ValidationIgnore
}

// blames reports whether no honest node forwards a message that is refused for this cause.
func (o *Options) blames(cause Cause) bool {
	if cause == RejectMeta { // Waku's nodes all have the default limit
		return o.Network.rules().wakuMessages && cmp.Or(o.Limits.MaxMeta, message.DefaultMaxMeta) == message.DefaultMaxMeta
	}
	return cause == RejectDecode || cause == RejectValidator
}
