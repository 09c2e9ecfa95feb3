package relay

import (
	"context"
	"sync"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"

	"github.com/msgpath/msgpath/relay/internal/trees"
)

// intake tracks the messages that a topic has started to process and has not yet queued for its handler, the goroutine
// that passes them to the store and the stages. If this node leaves a topic, gossipsub silently drops the messages that
// are accepted but not yet queued. The handler gets those messages from takeAccepted instead.
//
// A copy is a message as received from one peer. A copy is called "expected" while it waits for validation: from when
// gossipsub receives it until gossipsub refuses it or gives it to the validator.
type intake struct {
	mu       sync.Mutex
	idle     sync.Cond
	opened   bool
	closed   bool
	underway int                               // validations of peers' copies, and calls of Publish, Receive and Inject
	expected map[*pubsubpb.Message]trees.Label // each copy's label names its tree, with RoutingTrees
	accepted map[*pubsub.Message]struct{}      // accepted and not yet queued in the subscription
}

func newIntake() *intake {
	in := &intake{expected: make(map[*pubsubpb.Message]trees.Label), accepted: make(map[*pubsub.Message]struct{})}
	in.idle.L = &in.mu
	return in
}

// open permits calls of Publish, Receive and Inject. It is called once the topic is subscribed.
func (in *intake) open() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.opened = true
}

// close makes the intake refuse all messages that are not accepted yet.
func (in *intake) close() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.closed = true
}

func (in *intake) isClosed() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.closed
}

// begin registers a call that brings in a message, such as Publish, Receive, Inject or Relay.skipCopy. It returns false
// if the intake is not open. If it returns true, the caller must call end.
func (in *intake) begin() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	if !in.opened || in.closed {
		return false
	}
	in.underway++
	return true
}

// expect records a peer's copy that gossipsub has received.
func (in *intake) expect(m *pubsubpb.Message, label trees.Label) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.expected[m] = label
}

// label returns the label that an expected copy arrived with. With RoutingTrees, a label identifies the publisher.
func (in *intake) label(m *pubsubpb.Message) trees.Label {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.expected[m]
}

// beginValidation registers the validation of an expected copy, unless takeAccepted has abandoned the copy. If it
// returns true, the caller must call end.
func (in *intake) beginValidation(m *pubsubpb.Message) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	_, found := in.expected[m]
	if !found && in.closed {
		return false
	}
	delete(in.expected, m)
	in.underway++
	return true
}

// forgetRefused forgets an expected copy that gossipsub has refused, and calls count so that the caller can count the
// refusal. It does nothing if the copy is no longer expected.
func (in *intake) forgetRefused(m *pubsubpb.Message, count func()) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if _, found := in.expected[m]; found {
		delete(in.expected, m)
		count()
	}
}

func (in *intake) end() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.underway--
	if in.underway == 0 {
		in.idle.Broadcast()
	}
}

// accept adds m to the accepted set. It returns false if the topic is being left. Call it before end.
func (in *intake) accept(m *pubsub.Message) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.closed {
		return false
	}
	in.accepted[m] = struct{}{}
	return true
}

// markQueued removes m from the accepted set. It returns false if takeAccepted has
// taken m already.
func (in *intake) markQueued(m *pubsub.Message) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	_, found := in.accepted[m]
	delete(in.accepted, m)
	if in.closed && len(in.accepted) == 0 {
		in.idle.Broadcast()
	}
	return found
}

// waitQueued waits until gossipsub has queued all accepted messages in the subscription, or until ctx ends. The intake
// must be closed. gossipsub sends a message to the peers in the same iteration of its event loop in which it queues the
// message in the subscription.
func (in *intake) waitQueued(ctx context.Context) {
	in.mu.Lock()
	defer in.mu.Unlock()
	stop := context.AfterFunc(ctx, func() {
		in.mu.Lock()
		defer in.mu.Unlock()
		in.idle.Broadcast()
	})
	defer stop()
	for len(in.accepted) > 0 && ctx.Err() == nil {
		in.idle.Wait()
	}
}

// takeAccepted waits until no validation or call is under way, and then empties the accepted set and returns its
// messages. The intake must be closed and the topic unsubscribed, so gossipsub will queue none of them.
//
// It also forgets the expected copies, which still wait in gossipsub, and returns their number. It does not wait for
// them, because that wait would never end if gossipsub failed to report the outcome of one.
func (in *intake) takeAccepted() (all []*pubsub.Message, abandoned int) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for in.underway > 0 {
		in.idle.Wait()
	}
	for m := range in.accepted {
		all = append(all, m)
	}
	abandoned = len(in.expected)
	clear(in.expected)
	clear(in.accepted)
	return all, abandoned
}
