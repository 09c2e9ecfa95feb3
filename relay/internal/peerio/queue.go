package peerio

import (
	"errors"
	"math"
	"sync"
	"time"

	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/internal/lifecycle"
)

// MaxWait is how long a message may wait for a peer. It is half of an archive's usual window, which leaves
// the other half for the buffers of the transport and for other hops.
const MaxWait = 10 * time.Second

const maxControlBytes = 16 << 20 // that wait for one peer

// A peer whose stream has taken bytes within idleTime of its end has merely left. It does not miss what waits
// for it any more than later messages.
const idleTime = 3 * time.Second

// Why a peer does not get a message.
var (
	errBehind  = errors.New("relay: the peer or its link is too slow")
	errFailed  = errors.New("relay: two streams to the peer have failed")
	errGone    = errors.New("relay: the peer is unreachable")
	errStopped = errors.New("relay: this node has stopped")
)

// A queue holds what waits for one peer. One goroutine at a time empties it: see writeTo.
type queue struct {
	opts              *Options
	peer              peer.ID
	ready             chan struct{} // holds a token when the writer may have work
	dropped, withheld lifecycle.Warning

	mu           sync.Mutex
	greeting     time.Time // from which the peer is to be told of messages; zero: no greeting is due
	control      fifo[control]
	controlBytes int
	messages     fifo[entry]
	flight       []entry                  // taken by the writer
	held         map[*pb.Message]struct{} // of messages and flight
	bytes        int                      // of held
	writing      bool
	retrying     bool      // a stream has failed while flight was written
	moved        time.Time // when bytes were last written, or work came to the idle queue
	rate         rate
	narrow       time.Time // until when the link counts as narrow
	unread       int       // messages written without a pause of DrainTime, the last at wrote
	wrote        time.Time
	drops        uint64
	waiters      map[chan<- struct{}]struct{}
	finishing    bool // the stream ends when the queue is empty
	closed       bool
}

// An entry is a message in a queue.
type entry struct {
	*pb.Message
	at    time.Time
	paced bool // a pause comes before it
}

// control is encoded RPCs without messages.
type control struct {
	rpcs  []byte
	at    time.Time
	haves int // ids, if it has nothing but announcements
}

func newQueue(o *Options, p peer.ID) *queue {
	return &queue{
		opts: o, peer: p, ready: make(chan struct{}, 1),
		held: make(map[*pb.Message]struct{}), waiters: make(map[chan<- struct{}]struct{}),
	}
}

// push queues an RPC and keeps only its messages. It returns false if it has discarded the peer's control,
// of which too much was waiting. The peer must then get a new stream.
func (q *queue) push(rpc *pb.RPC) (ok bool) {
	now := time.Now()
	for i, m := range rpc.GetPublish() {
		paced := q.opts.Paced && i > 0 && i%pacedMessages == 0
		if step, counts := q.pushMessage(entry{Message: m, at: now, paced: paced}); counts {
			q.opts.Count(q.peer, m, step)
		}
	}
	c, haves := rpc.GetControl(), 0
	var rest *pb.ControlMessage
	if len(c.GetGraft())+len(c.GetPrune())+len(c.GetIwant())+len(c.GetIdontwant()) > 0 {
		rest = &pb.ControlMessage{Graft: c.Graft, Prune: c.Prune, Iwant: c.Iwant, Idontwant: c.Idontwant}
	}
	if rest != nil || len(rpc.GetSubscriptions()) > 0 {
		if !q.pushControl(control{rpcs: encodeControl(rpc.GetSubscriptions(), rest, q.opts.WriteLimit), at: now}) {
			return false
		}
	}
	for _, have := range c.GetIhave() {
		haves += len(have.GetMessageIDs())
	}
	return haves == 0 || q.pushControl(control{encodeControl(nil, &pb.ControlMessage{Ihave: c.Ihave}, q.opts.WriteLimit), now, haves})
}

func (q *queue) pushMessage(e entry) (s Step, counts bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	size := len(Data(e.Message))
	// Announcements overtake messages, so a peer asks for some that wait here already.
	if _, waits := q.held[e.Message]; waits || q.closed {
		return 0, false
	}
	if q.expire(e.at); len(q.held) >= q.opts.QueueMessages || q.bytes+size > q.opts.QueueBytes {
		q.warn(e.Message, errBehind)
		return Refused, true
	}
	q.wake(e.at)
	q.messages.push(e)
	q.held[e.Message] = struct{}{}
	q.bytes += size
	return Queued, true
}

func (q *queue) pushControl(c control) (ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.controlBytes += len(c.rpcs); q.controlBytes > maxControlBytes {
		q.control, q.controlBytes = fifo[control]{}, 0
		return false
	}
	q.wake(c.at)
	q.control.push(c)
	return true
}

// greet has a greeting written before all that waits.
func (q *queue) greet(since time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.wake(time.Now())
	if q.greeting.IsZero() || since.Before(q.greeting) {
		q.greeting = since
	}
}

// finish has the writer return when the queue is empty.
func (q *queue) finish() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.wake(time.Now())
	q.finishing = true
}

// close discards the messages, and takes no more. stopped says that the peer has not left.
// The writer has returned.
func (q *queue) close(stopped bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	for m := range q.held {
		switch {
		case stopped:
			q.lose(m, errStopped)
		case time.Since(q.moved) > idleTime:
			q.lose(m, errGone)
		default:
			q.settle(m, Left)
		}
	}
	q.messages, q.flight = fifo[entry]{}, nil
}

// The methods from here to warn are called with q.mu held.

// wake announces work to the writer.
func (q *queue) wake(now time.Time) {
	if !q.busy() {
		q.moved = now
	}
	notify(q.ready)
}

func (q *queue) busy() bool { return q.writing || len(q.held) > 0 || q.control.len() > 0 }

// wait returns how long the oldest message has waited that the writer has not taken.
func (q *queue) wait(now time.Time) time.Duration {
	if q.messages.len() == 0 {
		return 0
	}
	return now.Sub(q.messages.first().at)
}

// expire drops the messages that have waited too long.
func (q *queue) expire(now time.Time) {
	for q.wait(now) > MaxWait {
		q.lose(q.messages.pop().Message, errBehind)
	}
}

// settle ends a copy that was queued.
func (q *queue) settle(m *pb.Message, s Step) {
	delete(q.held, m)
	q.bytes -= len(Data(m))
	q.opts.Count(q.peer, m, s)
}

func (q *queue) lose(m *pb.Message, why error) {
	q.settle(m, Lost)
	q.warn(m, why)
}

func (q *queue) warn(m *pb.Message, why error) {
	q.drops++
	if n := q.dropped.Due(); n > 0 {
		q.opts.Logger.Warn("message not sent to a peer", "topic", m.GetTopic(), "peer", q.peer, "error", why, "messages", n)
	}
}

// A Load is messages and their bytes.
type Load struct{ Messages, Bytes int }

// A queue has room while it holds less than its link has lately carried in roomTime, or less than the least
// that keeps a stream busy. That is far below MaxWait, because a link's rate changes and the transport's
// buffers make it look faster at first.
const (
	roomTime      = 2 * time.Second
	leastMessages = 16
	leastBytes    = 64 << 10
)

// A caller that cannot wait finds room for longer. The rate of a link that has been idle says nothing about
// what it can carry, so its least room is what 3.4 Mbit/s carry in MaxWait.
const (
	urgentTime     = MaxWait - roomTime
	urgentMessages = 4096
	urgentBytes    = 4 << 20
)

// A Backlog says how far a link is behind.
type Backlog struct {
	Wait    time.Duration // of the oldest message
	Stalled time.Duration // for how long the link has had work and has written nothing
	Drops   uint64        // copies that were Refused or Lost

	held, room, urgentRoom Load
}

// HasRoom reports whether the link can carry one more message in time, behind others that are not queued yet.
// urgent says that the caller cannot wait for room.
func (b Backlog) HasRoom(ahead Load, urgent bool) bool {
	room := b.room
	if urgent {
		room = b.urgentRoom
	}
	return b.held.Messages+ahead.Messages < room.Messages && b.held.Bytes+ahead.Bytes < room.Bytes
}

// backlog expires the queue and returns its state. Unless relief is nil, it is notified once when a write
// leaves the queue at most half full.
func (q *queue) backlog(relief chan<- struct{}) Backlog {
	q.mu.Lock()
	defer q.mu.Unlock()
	if relief != nil {
		q.waiters[relief] = struct{}{}
	}
	now := time.Now()
	q.expire(now)
	return q.backlogAt(now)
}

func (q *queue) backlogAt(now time.Time) Backlog {
	q.rate.age(now)
	b := Backlog{Wait: q.wait(now), Drops: q.drops, held: Load{len(q.held), q.bytes}}
	b.room.Messages = min(max(leastMessages, int(q.rate.messages*roomTime.Seconds())), (q.opts.QueueMessages+1)/2)
	b.room.Bytes = min(max(leastBytes, int(q.rate.bytes*roomTime.Seconds())), q.opts.QueueBytes/2)
	b.urgentRoom.Messages = min(max(urgentMessages, int(q.rate.messages*urgentTime.Seconds())), q.opts.QueueMessages)
	b.urgentRoom.Bytes = min(max(urgentBytes, int(q.rate.bytes*urgentTime.Seconds())), q.opts.QueueBytes/2)
	if q.busy() {
		b.Stalled = now.Sub(q.moved)
	}
	return b
}

// rate is what a link has written per second, as an average that forgets with the time constant rateTime.
type rate struct {
	messages, bytes float64
	at              time.Time
}

const rateTime = 4 * time.Second

func (r *rate) age(now time.Time) {
	kept := math.Exp(-now.Sub(r.at).Seconds() / rateTime.Seconds())
	r.messages, r.bytes, r.at = r.messages*kept, r.bytes*kept, now
}

func (r *rate) add(now time.Time, l Load) {
	r.age(now)
	r.messages += float64(l.Messages) / rateTime.Seconds()
	r.bytes += float64(l.Bytes) / rateTime.Seconds()
}

func notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
