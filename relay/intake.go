package relay

import (
	"context"
	"sync"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
)

// intake knows which messages a topic has begun to work on and not yet handed to its
// handler. gossipsub silently drops accepted messages of a topic that is left at the
// same time; the handler then gets them from takeAccepted.
type intake struct {
	mu       sync.Mutex
	idle     sync.Cond
	opened   bool
	closed   bool
	underway int                          // peers' copies without an outcome, and calls of Publish, Receive and Inject
	accepted map[*pubsub.Message]struct{} // accepted and not yet queued in the subscription
}

func newIntake() *intake {
	in := &intake{accepted: make(map[*pubsub.Message]struct{})}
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

// beginCopy begins the work on one copy from a peer, and end ends it.
func (in *intake) beginCopy() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.underway++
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
// intake is closed. gossipsub sends a message to the peers right after it has queued it in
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
// returned messages.
func (in *intake) takeAccepted() (all []*pubsub.Message) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for in.underway > 0 {
		in.idle.Wait()
	}
	for m := range in.accepted {
		all = append(all, m)
	}
	clear(in.accepted)
	return all
}
