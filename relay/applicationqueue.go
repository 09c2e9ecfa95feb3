package relay

import (
	"cmp"
	"context"
	"math"
	"sync"
	"time"

	"github.com/msgpath/msgpath/internal/fifo"
	"github.com/msgpath/msgpath/message"
)

const (
	// smallPerLarge is how many small messages the default queue holds in place of one of the largest size.
	// That covers the longest burst of a publisher.
	smallPerLarge = 16
	// envelopeBytes is at least what a waiting message takes besides its encoding.
	envelopeBytes = 1024
)

// An applicationQueue holds the messages for Options.Application. It never makes the store wait, and refuses a
// message instead. Sources that can wait call waitWhile before they send.
type applicationQueue struct {
	room               int64         // the most that the queued messages weigh together
	lightest, heaviest int64         // bounds of one message's weight
	added              chan struct{} // holds a token when there may be a new message

	mu       sync.Mutex
	messages fifo.List[staged]
	used     int64         // the weight of messages
	storing  int           // messages that the store has, and may add at any moment
	tooSlow  bool          // nobody waits for the application until its queue is empty again
	moved    time.Time     // when the application last took a message, or got work after it had none
	changed  chan struct{} // closed when the load has fallen; nil: nobody waits
}

// applicationLoad is how full an applicationQueue is at one moment.
type applicationLoad struct {
	queued  int   // messages in the queue
	weight  int64 // of these
	storing int   // messages that the store has
}

// newApplicationQueue returns the queue for options without their defaults. A Subscription that the caller
// has chosen counts messages of any size.
func newApplicationQueue(o Options) *applicationQueue {
	largest := min(cmp.Or(o.Limits.MaxSize, message.DefaultMaxSize), math.MaxInt32) // protobuf's limit
	q := &applicationQueue{heaviest: int64(largest) + envelopeBytes, added: make(chan struct{}, 1)}
	q.room = int64(cmp.Or(o.Subscription, DefaultSubscription)) * q.heaviest
	q.lightest = q.heaviest
	if o.Subscription == 0 {
		q.lightest /= smallPerLarge
	}
	return q
}

// weight returns the room that a message of size bytes takes.
func (q *applicationQueue) weight(size int) int64 {
	return min(max(int64(size)+envelopeBytes, q.lightest), q.heaviest)
}

// add reports whether there was room for m.
func (q *applicationQueue) add(m staged) bool {
	weight := q.weight(len(m.env.Bytes()))
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.used+weight > q.room {
		q.tooSlow = true
		return false
	}
	if q.messages.Len() == 0 {
		q.moved = time.Now()
	}
	q.messages.Push(m)
	q.used += weight
	select {
	case q.added <- struct{}{}:
	default:
	}
	return true
}

// take waits for the next message. It returns false if there is none and ctx has ended.
func (q *applicationQueue) take(ctx context.Context) (staged, bool) {
	for {
		if m, ok := q.tryTake(); ok {
			return m, true
		}
		select {
		case <-q.added:
		case <-ctx.Done():
			return q.tryTake()
		}
	}
}

func (q *applicationQueue) tryTake() (staged, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.messages.Len() == 0 {
		return staged{}, false
	}
	m := q.messages.Pop()
	q.used -= q.weight(len(m.env.Bytes()))
	if q.messages.Len() == 0 {
		q.tooSlow = false
	}
	q.moved = time.Now()
	q.wake()
	return m, true
}

// enterStore counts a message that the store gets. q may be nil.
func (q *applicationQueue) enterStore() {
	if q == nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.messages.Len() == 0 {
		q.moved = time.Now()
	}
	q.storing++
}

// exitStore counts a message for which the store has answered. q may be nil.
func (q *applicationQueue) exitStore() {
	if q == nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.storing = max(q.storing-1, 0) // a program may give messages to the store itself
	q.wake()
}

// wake makes waitWhile look again. The caller holds q.mu.
func (q *applicationQueue) wake() {
	if q.changed != nil {
		close(q.changed)
		q.changed = nil
	}
}

// load also reports whether the application is worth waiting for: it is not too slow, and has not stalled.
func (q *applicationQueue) load(stallTimeout time.Duration) (_ applicationLoad, healthy bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.loadLocked(), !q.tooSlow && time.Since(q.moved) < stallTimeout
}

func (q *applicationQueue) loadLocked() applicationLoad {
	return applicationLoad{queued: q.messages.Len(), weight: q.used, storing: q.storing}
}

// giveUp treats the application like one that has missed a message.
func (q *applicationQueue) giveUp() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.tooSlow = q.messages.Len() > 0
}

// waitWhile blocks while the queue is crowded, and reports whether it still was after limit. It does not wait
// for an application that is too slow or has stalled, or after ctx has ended.
func (q *applicationQueue) waitWhile(ctx context.Context, limit, stallTimeout time.Duration, crowded func(applicationLoad) bool) (expired bool) {
	deadline := time.Now().Add(limit)
	q.mu.Lock()
	defer q.mu.Unlock()
	for crowded(q.loadLocked()) && !q.tooSlow && ctx.Err() == nil {
		untilStalled, left := stallTimeout-time.Since(q.moved), time.Until(deadline)
		if untilStalled <= 0 || left <= 0 {
			return untilStalled > 0
		}
		if q.changed == nil {
			q.changed = make(chan struct{})
		}
		changed := q.changed
		q.mu.Unlock()
		_ = pause(ctx, min(untilStalled, left), changed) // the loop looks at ctx
		q.mu.Lock()
	}
	return false
}
