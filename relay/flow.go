package relay

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/relay/internal/peerio"
)

// Flow control. A source of messages waits only for this node itself, and Publish also for the fastest link:
//
//   - The peers' streams wait for validation, which waits for the topic's handler, as long as these make
//     progress. They never wait for another peer: a link that is behind drops its own copies.
//   - Publish waits for the handler likewise, and until the link to one subscriber can carry the message in
//     time. It pauses briefly while the application lags, and keeps a long burst to PeerRate.

// defaultPatience is how long sources wait for a consumer that makes no progress.
const defaultPatience = 5 * time.Second

// slowdown is the factor by which an application that lags may slow Publish, from PeerRate.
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

// lagPause returns how long Publish pauses for a message of size bytes while the application lags.
func (r *Relay) lagPause(size int) time.Duration {
	rate := r.opts.PeerRate
	if rate == PeerRateOff {
		rate = defaultPeerRate
	}
	return slowdown * time.Second * time.Duration(messageCost+size) / time.Duration(rate*messageCost)
}

// applicationLags reports whether the application's queue is half full, with the messages that are on their way
// to it. An application that has missed messages is too slow to wait for, until its queue is empty again.
func (t *topic) applicationLags() bool {
	r := t.relay
	waiting := len(r.application)
	if waiting == 0 && r.applicationMissed.Load() {
		r.applicationMissed.Store(false)
	}
	return waiting > 0 && waiting+len(t.handling.taken) > cap(r.application)/2 && !r.applicationMissed.Load()
}

// ahead counts the messages of this node's own that are admitted and have not reached the links yet.
type ahead struct {
	relief chan struct{} // holds a token when there may be more room

	messages, bytes atomic.Int64
}

func (a *ahead) add(size int) {
	a.messages.Add(1)
	a.bytes.Add(int64(size))
}

func (a *ahead) remove(size int) {
	a.messages.Add(-1)
	a.bytes.Add(-int64(size))
	select {
	case a.relief <- struct{}{}:
	default:
	}
}

func (a *ahead) get() peerio.Load {
	return peerio.Load{Messages: int(a.messages.Load()), Bytes: int(a.bytes.Load())}
}

// admit blocks until there is room for a message of this node's own, and counts it into the
// handler's queue and the links'. If the message is not sent, withdraw must follow.
func (t *topic) admit(ctx context.Context, size int) (err error) {
	from, _ := ctx.Value(callerKey{}).(caller)
	began := time.Now()
	if from != inHandler { // one caller at a time, or thousands would find the same room
		select {
		case t.turnstile <- struct{}{}:
			defer func() { <-t.turnstile }()
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	defer func() {
		if err == nil {
			t.ahead.add(size)
		}
	}()
	if err := t.waitForLink(ctx, from, began); err != nil {
		return err
	}
	if from == outside && t.applicationLags() {
		if err := pause(ctx, t.relay.lagPause(size), nil); err != nil {
			return err
		}
	}
	if from == inHandler {
		if !t.handling.borrow() {
			return fmt.Errorf("%w: a stage has filled the queue of this node's handler", ErrBusy)
		}
		return nil
	}
	if g := t.relay.guard; g != nil && !t.relay.streams.Alone() {
		if wait := g.own.charge(size, true); wait > 0 {
			if err := pause(ctx, wait, nil); err != nil {
				return err
			}
		}
	}
	err = t.handling.take(ctx)
	if errors.Is(err, errStalled) {
		return fmt.Errorf("%w: this node's store or stages have taken no message for %v", ErrBusy, t.handling.patience)
	}
	return err
}

func (t *topic) withdraw(size int) {
	t.handling.withdraw()
	t.ahead.remove(size)
}

// meshHasRoom reports whether a peer in the mesh is known to be subscribed and its link has room, without
// the turn of gossipsub's event loop that a list of all subscribers takes.
func (t *topic) meshHasRoom() bool {
	r, ahead := t.relay, t.ahead.get()
	return t.mesh.has(func(p peer.ID) bool {
		b, _ := r.streams.Backlog(p, nil)
		return b.HasRoom(ahead, false) && r.streams.Subscribed(p, t.name) && r.streams.Serves(p) && r.publishesTo(p)
	})
}

// takesNow reports whether the link to a peer can carry one more message of a caller that does not wait.
func (r *Relay) takesNow(p peer.ID) bool {
	b, _ := r.streams.Backlog(p, nil)
	return b.HasRoom(peerio.Load{}, true)
}

// waitForLink blocks until the link to a subscriber can carry one more message in time. It returns ErrNoPeers if
// there is no subscriber, and gives up when the call has begun too long ago: the message has its timestamp already.
// The handler does not wait, because the subscribers may be waiting for it.
func (t *topic) waitForLink(ctx context.Context, from caller, began time.Time) error {
	const recheck = 100 * time.Millisecond // for subscribers that are new
	r := t.relay
	patience := min(r.patience, r.opts.maxWait()/2)
	for !t.meshHasRoom() && (!r.opts.AllowNoPeers || !r.streams.Alone()) {
		subscribers := slices.DeleteFunc(t.gossip.ListPeers(), func(p peer.ID) bool { return !r.publishesTo(p) })
		ahead := t.ahead.get()
		var moving, hopeful bool
		for _, p := range subscribers {
			b, linked := r.streams.Backlog(p, t.ahead.relief)
			if !linked || b.HasRoom(ahead, from == inHandler) { // a link begins with its first RPC
				return nil
			}
			if b.Stalled <= patience {
				moving = true
				hopeful = hopeful || from != inHandler && (time.Since(began) < patience || b.HasRoom(peerio.Load{}, false))
			}
		}
		switch {
		case !moving && r.opts.AllowNoPeers: // a peer that takes nothing is like none
			return nil
		case len(subscribers) == 0:
			return ErrNoPeers
		case !hopeful:
			slices.Sort(subscribers)
			return fmt.Errorf("%w: no link to a subscriber can carry it in time: %v", ErrBusy, subscribers[:min(len(subscribers), 3)])
		case t.intake.isClosed():
			return errLeft
		}
		if err := pause(ctx, recheck, t.ahead.relief); err != nil {
			return err
		}
	}
	return nil
}
