package relay

import (
	"context"
	"sync"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"

	"github.com/msgpath/msgpath/relay/internal/trees"
)

// intake knows which messages a topic has begun to work on and not yet handed to its
// handler. gossipsub silently drops accepted messages of a topic that is left at the
// same time; the handler then gets them from takeAccepted.
type intake struct {
	mu       sync.Mutex
	idle     sync.Cond
	opened   bool
	closed   bool
	underway int                               // validations of peers' copies, and calls of Publish, Receive and Inject
	waiting  map[*pubsubpb.Message]trees.Label // peers' copies that gossipsub has neither refused nor given to the validator
	accepted map[*pubsub.Message]struct{}      // accepted and not yet queued in the subscription
}

func newIntake() *intake {
	in := &intake{waiting: make(map[*pubsubpb.Message]trees.Label), accepted: make(map[*pubsub.Message]struct{})}
	in.idle.L = &in.mu
	return in
}

// open permits calls of Publish, Receive and Inject. The topic is subscribed.
func (in *intake) open() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.opened = true
}

// close refuses all messages that are not accepted yet.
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

// begin begins a call of Publish, Receive, Inject or skipCopy, and end ends it. A topic that is
// not open returns false, and end is not called.
func (in *intake) begin() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	if !in.opened || in.closed {
		return false
	}
	in.underway++
	return true
}

// expect notes a peer's copy that gossipsub has received.
func (in *intake) expect(m *pubsubpb.Message, label trees.Label) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.waiting[m] = label
}

// label returns the label with which an expected copy has come.
func (in *intake) label(m *pubsubpb.Message) trees.Label {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.waiting[m]
}

// claim begins the validation of an expected copy, and end ends it. It returns false, and end is not called, if
// takeAccepted has given the copy up.
func (in *intake) claim(m *pubsubpb.Message) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	_, found := in.waiting[m]
	if !found && in.closed {
		return false
	}
	delete(in.waiting, m)
	in.underway++
	return true
}

// settle ends an expected copy that gossipsub has refused, and calls count unless it was claimed or given up.
func (in *intake) settle(m *pubsubpb.Message, count func()) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if _, found := in.waiting[m]; found {
		delete(in.waiting, m)
		count()
	}
}

func (in *intake) end() {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.underway--; in.underway == 0 {
		in.idle.Broadcast()
	}
}

// accept adds m to the accepted set. It returns false if the topic is being left. The
// copy or call that m belongs to has not ended.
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

// waitQueued waits until gossipsub has taken all accepted messages, or until ctx ends. The
// intake is closed. A message is sent to the peers in the turn of the event loop that queues it in
// the subscription.
func (in *intake) waitQueued(ctx context.Context) {
	in.mu.Lock()
	defer in.mu.Unlock()
	defer context.AfterFunc(ctx, func() {
		in.mu.Lock()
		defer in.mu.Unlock()
		in.idle.Broadcast()
	})()
	for len(in.accepted) > 0 && ctx.Err() == nil {
		in.idle.Wait()
	}
}

// takeAccepted waits until nothing is under way, and empties the accepted set. The
// intake is closed and the topic unsubscribed: gossipsub will queue none of the
// returned messages. It gives up the copies that still wait in gossipsub, and returns their number: to
// wait for them would be to rely on a report of each.
func (in *intake) takeAccepted() (all []*pubsub.Message, givenUp int) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for in.underway > 0 {
		in.idle.Wait()
	}
	for m := range in.accepted {
		all = append(all, m)
	}
	givenUp = len(in.waiting)
	clear(in.waiting)
	clear(in.accepted)
	return all, givenUp
}
