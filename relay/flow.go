package relay

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"
)

// Flow control. gossipsub drops what finds a queue full, so the sources of messages, which
// are Publish and the peers' streams, wait before that happens:
//
//   - for validation, which waits for the topic's handler, as long as these make progress;
//   - for a peer or the application that lags, but only for a short pause per message. One of
//     them can slow a source to a quarter of PeerRate and no further, so that neither a slow
//     reader nor a cycle of waiting nodes stops the traffic. A peer's queue takes up the rest;
//   - Publish also while every subscriber lags, because then nobody is held up.

// defaultPatience is how long sources wait for a consumer that makes no progress.
const defaultPatience = 5 * time.Second

// slowdown is the factor by which a consumer that lags may slow a source, from PeerRate.
const slowdown = 4

// A caller is where a call of Publish comes from, by a value in its context. A stage that
// publishes must not wait for the queue that it empties itself.
type caller uint8

const (
	outside caller = iota
	inHandler
	inApplication
)

type callerKey struct{}

func (c caller) context(ctx context.Context) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

// lagPause returns how long a source pauses for a message of size bytes that goes to a
// consumer that lags.
func (r *Relay) lagPause(size int) time.Duration {
	rate := r.opts.PeerRate
	if rate == PeerRateOff {
		rate = defaultPeerRate
	}
	return slowdown * time.Second * time.Duration(messageCost+size) / time.Duration(rate*messageCost)
}

// lagging reports whether a message of the topic goes to a consumer that lags and is worth
// waiting for. relief, if not nil, is closed when that consumer has caught up.
func (t *topic) lagging(from peer.ID) (relief <-chan struct{}, lags bool) {
	if relief := t.relay.outbound.lagging(t.tallies, from); relief != nil {
		return relief, true
	}
	return nil, t.relay.applicationLags()
}

// applicationLags reports whether the application's queue is half full. An application that
// has missed messages is too slow to wait for, until its queue is empty again.
func (r *Relay) applicationLags() bool {
	waiting := len(r.application)
	if waiting == 0 && r.applicationMissed.Load() {
		r.applicationMissed.Store(false)
	}
	return waiting > cap(r.application)/2 && !r.applicationMissed.Load()
}

// enter waits until a peer's accepted message has a place in the handler's queue, and slows the
// peer's stream if a consumer of the message lags.
func (t *topic) enter(ctx context.Context, m *pubsub.Message) {
	if t.handling.take(ctx) != nil { // a node whose database is away still forwards
		t.handling.force()
	}
	if relief, lags := t.lagging(m.ReceivedFrom); lags {
		if s := t.relay.streams.inboundOf(m.ReceivedFrom); s != nil {
			s.slow(t.relay.lagPause(len(m.GetData())), relief)
		}
	}
}

// admit blocks until there is room for a message of this node's own, and counts it into the
// handler's queue.
func (t *topic) admit(ctx context.Context, size int) error {
	from, _ := ctx.Value(callerKey{}).(caller)
	if from != inHandler { // one caller at a time, or thousands would find the same room
		select {
		case t.turnstile <- struct{}{}:
			defer func() { <-t.turnstile }()
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	if err := t.waitForSubscribers(ctx, from); err != nil {
		return err
	}
	if relief, lags := t.lagging(""); lags && (relief != nil || from == outside) {
		if err := pause(ctx, t.relay.lagPause(size), relief); err != nil {
			return err
		}
	}
	if from == inHandler {
		if !t.handling.borrow() {
			return fmt.Errorf("%w: a stage has filled the queue of this node's handler", ErrBusy)
		}
		return nil
	}
	err := t.handling.take(ctx)
	if errors.Is(err, errStalled) {
		return fmt.Errorf("%w: this node's store or stages have taken no message for %v", ErrBusy, t.handling.patience)
	}
	return err
}

// hasSubscriber reports whether a peer is known to be subscribed and to have a queue, without
// the turn of gossipsub's event loop that a list of peers takes.
func (t *topic) hasSubscriber() bool {
	return t.mesh.has(func(p peer.ID) bool {
		s := t.relay.streams.inboundOf(p)
		return s != nil && s.subscribed(t) && t.relay.outbound.serves(p) && t.relay.publishesTo(p)
	})
}

// waitForSubscribers blocks while the queues of all subscribers are crowded. It returns
// ErrNoPeers if there is no subscriber. The handler does not wait: the subscribers may be
// waiting for it.
func (t *topic) waitForSubscribers(ctx context.Context, from caller) error {
	const recheck = 100 * time.Millisecond // for subscribers that are new
	r := t.relay
	for {
		if !r.outbound.crowded(t.tallies) && (r.opts.AllowNoPeers || t.hasSubscriber()) {
			return nil
		}
		subscribers := slices.DeleteFunc(t.gossip.ListPeers(), func(p peer.ID) bool { return !r.publishesTo(p) })
		relief, moved := r.outbound.allCrowded(subscribers)
		stalled := time.Since(moved) > r.patience
		switch {
		case len(subscribers) == 0 && !r.opts.AllowNoPeers:
			return ErrNoPeers
		case relief == nil, stalled && r.opts.AllowNoPeers, !stalled && from == inHandler:
			return nil
		case stalled:
			slices.Sort(subscribers)
			return fmt.Errorf("%w: no subscriber has made room for %v: %v", ErrBusy, r.patience, subscribers[:min(len(subscribers), 3)])
		case t.intake.isClosed():
			return errLeft
		}
		if err := pause(ctx, recheck, relief); err != nil {
			return err
		}
	}
}
