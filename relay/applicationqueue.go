package relay

import (
	"cmp"
	"context"
	"math"
	"sync"
	"time"

	"github.com/msgpath/msgpath/internal/base/fifo"
	"github.com/msgpath/msgpath/message"
)

const (
	// smallPerLarge is how many small messages take the same room in the default queue as one message of the largest
	// size. With this factor, the queue holds the longest burst that Publish allows (see newPublishRate).
	smallPerLarge = 16
	// envelopeOverhead is an upper bound on the bytes that a queued message takes besides its encoding.
	envelopeOverhead = 1024
)

// An applicationQueue holds the messages for the application, that is, for the stages of Options.Application. When the
// queue is full, it refuses a message rather than make the store wait. Publish and Receive, which can wait, first call
// waitWhile. The limit is on the messages' total weight. A message's weight is its size in memory, clamped between
// minWeight and maxWeight.
type applicationQueue struct {
	maxTotalWeight       int64
	minWeight, maxWeight int64
	added                chan struct{} // holds a token when there may be a new message

	mu           sync.Mutex
	messages     fifo.List[stagedMessage]
	totalWeight  int64
	storing      int           // messages that the store is working on, and may add to the queue at any moment
	tooSlow      bool          // if set, nobody waits for the application; cleared when the queue is empty
	lastProgress time.Time     // when the application last took a message, or got work while it had none
	loadFell     chan struct{} // closed when the load falls; nil if nobody waits
}

// applicationLoad is how full an applicationQueue is at one moment.
type applicationLoad struct {
	queued  int   // messages in the queue
	weight  int64 // total weight of the queued messages
	storing int   // messages that the store is working on
}

// newApplicationQueue returns the queue for o, which must not have passed through Options.withDefaults yet. If the
// caller has set o.Subscription, the queue holds that many messages, whatever their size.
func newApplicationQueue(o Options) *applicationQueue {
	largest := min(cmp.Or(o.Limits.MaxSize, message.DefaultMaxSize), math.MaxInt32) // protobuf's limit
	q := &applicationQueue{maxWeight: int64(largest) + envelopeOverhead, added: make(chan struct{}, 1)}
	q.maxTotalWeight = int64(cmp.Or(o.Subscription, DefaultSubscription)) * q.maxWeight
	q.minWeight = q.maxWeight
	if o.Subscription == 0 {
		q.minWeight /= smallPerLarge
	}
	return q
}

func (q *applicationQueue) weight(size int) int64 {
	return min(max(int64(size)+envelopeOverhead, q.minWeight), q.maxWeight)
}

// add queues m if there is room, and reports whether there was.
func (q *applicationQueue) add(m stagedMessage) bool {
	weight := q.weight(len(m.env.Bytes()))
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.totalWeight+weight > q.maxTotalWeight {
		q.tooSlow = true
		return false
	}
	if q.messages.Len() == 0 {
		q.lastProgress = time.Now()
	}
	q.messages.Push(m)
	q.totalWeight += weight
	select {
	case q.added <- struct{}{}:
	default:
	}
	return true
}

// take waits for the next message. It returns false if there is none and ctx has ended.
func (q *applicationQueue) take(ctx context.Context) (stagedMessage, bool) {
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

func (q *applicationQueue) tryTake() (stagedMessage, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.messages.Len() == 0 {
		return stagedMessage{}, false
	}
	m := q.messages.Pop()
	q.totalWeight -= q.weight(len(m.env.Bytes()))
	if q.messages.Len() == 0 {
		q.tooSlow = false
	}
	q.lastProgress = time.Now()
	q.wake()
	return m, true
}

// enterStore counts a message that is being handed to the store. q may be nil.
func (q *applicationQueue) enterStore() {
	if q == nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.messages.Len() == 0 {
		q.lastProgress = time.Now()
	}
	q.storing++
}

// exitStore undoes enterStore when the store has reported the message's result. q may be nil.
func (q *applicationQueue) exitStore() {
	if q == nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.storing = max(q.storing-1, 0) // Stored is also called for messages that never passed enterStore
	q.wake()
}

// wake makes waitWhile check the load again. The caller holds q.mu.
func (q *applicationQueue) wake() {
	if q.loadFell != nil {
		close(q.loadFell)
		q.loadFell = nil
	}
}

// load returns the current load, and whether the application is worth waiting for: neither too slow nor stalled.
func (q *applicationQueue) load(stallTimeout time.Duration) (_ applicationLoad, healthy bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.loadLocked(), !q.tooSlow && time.Since(q.lastProgress) < stallTimeout
}

func (q *applicationQueue) loadLocked() applicationLoad {
	return applicationLoad{queued: q.messages.Len(), weight: q.totalWeight, storing: q.storing}
}

// markTooSlow stops callers from waiting for the application until its queue is empty. add does the same when it
// refuses a message.
func (q *applicationQueue) markTooSlow() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.tooSlow = q.messages.Len() > 0
}

// waitWhile blocks while crowded returns true, and reports whether the timeout expired first. It does not wait for an
// application that is too slow or has stalled, or after ctx has ended.
func (q *applicationQueue) waitWhile(ctx context.Context, timeout, stallTimeout time.Duration, crowded func(applicationLoad) bool) (expired bool) {
	deadline := time.Now().Add(timeout)
	q.mu.Lock()
	defer q.mu.Unlock()
	for crowded(q.loadLocked()) && !q.tooSlow && ctx.Err() == nil {
		untilStalled, left := stallTimeout-time.Since(q.lastProgress), time.Until(deadline)
		if untilStalled <= 0 || left <= 0 {
			return untilStalled > 0
		}
		if q.loadFell == nil {
			q.loadFell = make(chan struct{})
		}
		loadFell := q.loadFell
		q.mu.Unlock()
		_ = pause(ctx, min(untilStalled, left), loadFell) // the loop condition checks ctx
		q.mu.Lock()
	}
	return false
}
