package relay

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/internal/lifecycle"
	"github.com/msgpath/msgpath/message"
)

// Bounds of a peer's queue.
const (
	crowdedRPCs   = 512      // or half of Options.OutboundQueue
	crowdedBytes  = 16 << 20 // a queue with as many RPCs or bytes is crowded, until it is down to half
	entryBytes    = 4 << 10  // what an RPC or a message counts beyond its payload
	queuedLargest = 1024     // a queue with more bytes than so many of the largest messages is discarded
)

// A peer's crowded queue slows its sources unless the peer
const (
	idleTime = 3 * time.Second // has taken nothing for this long,
	shunTime = time.Minute     // or its queue was discarded this recently.
)

// promiseTime is how long RPCs may wait for a peer that is still told of messages, in a network
// with scores. A peer penalises this node if a message that it has asked for takes 3 s.
const promiseTime = 2 * time.Second

// Why queued messages are lost.
var (
	errBehind = errors.New("relay: the peer reads too slowly")
	errGone   = errors.New("relay: the peer is gone")
)

// outbound mirrors gossipsub's queues to the peers, from the tracer's reports. gossipsub bounds
// them by RPCs only, and tells nobody how full they are.
type outbound struct {
	relay      *Relay
	highRPCs   int
	maxBytes   int
	writeLimit int // of an RPC in bytes; 0: gossipsub's
	dropped    lifecycle.Warning
	withheld   lifecycle.Warning
	oversized  lifecycle.Warning
	muted      atomic.Bool // the Relay is stopping, and further RPCs are discarded

	mu       sync.Mutex
	queues   map[peer.ID]*peerQueue
	crowding []*peerQueue  // the crowded ones
	flushed  chan struct{} // closed when a queue becomes empty or ends; nil: nobody waits
}

// peerQueue is what waits for one peer. gossipsub may report that an RPC was written before it
// reports that it was queued, so the sums can be negative for a moment.
type peerQueue struct {
	peer     peer.ID
	link     *link // nil while the first stream is opened
	failed   bool  // it could not be opened, and gossipsub has dropped the queue without a report
	rpcs     int   // an RPC with several messages counts as so many
	bytes    int
	messages map[*tallies]int // by topic
	moved    time.Time        // when an RPC was last written, or entered the empty queue
	burst    int              // messages written without a pause of drainTime, the last
	wrote    time.Time        // at this time
	timed    time.Time        // when the RPC entered the queue whose wait is being measured
	ahead    int              // what rpcs was then, less what has been taken since
	shedding bool
	shed     time.Time     // when the queue was last discarded
	relief   chan struct{} // closed when the queue is no longer crowded; nil: it is not
}

func newOutbound(r *Relay) *outbound {
	largest := max(cmp.Or(r.opts.Limits.MaxSize, message.DefaultMaxSize), message.DefaultMaxSize)
	return &outbound{
		relay: r, queues: make(map[peer.ID]*peerQueue), writeLimit: r.opts.writeLimit(),
		highRPCs: max(1, min(crowdedRPCs, r.opts.OutboundQueue/2)), maxBytes: queuedLargest * largest,
	}
}

// of returns a peer's queue, and begins one if there is none. The caller holds o.mu.
func (o *outbound) of(p peer.ID) *peerQueue {
	q := o.queues[p]
	if q == nil {
		q = &peerQueue{peer: p, messages: make(map[*tallies]int)}
		o.queues[p] = q
	}
	return q
}

// opening returns the queue for which gossipsub opens a stream. opened or failed follows.
func (o *outbound) opening(p peer.ID) *peerQueue {
	o.mu.Lock()
	defer o.mu.Unlock()
	for id, q := range o.queues {
		if q.failed && (id == p || o.relay.host.Network().Connectedness(id) != network.Connected) {
			o.remove(q)
		}
	}
	return o.of(p)
}

func (o *outbound) opened(q *peerQueue, l *link) {
	o.mu.Lock()
	defer o.mu.Unlock()
	q.link, q.shedding = l, false
}

func (o *outbound) failed(q *peerQueue) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.empty(q)
	q.failed = true
}

// closed ends the queue of a peer that is gone.
func (o *outbound) closed(p peer.ID) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if q := o.queues[p]; q != nil {
		o.remove(q)
	}
}

// closeAll ends all queues.
func (o *outbound) closeAll() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, q := range o.queues {
		o.remove(q)
	}
}

func (o *outbound) remove(q *peerQueue) {
	o.empty(q)
	delete(o.queues, q.peer)
}

// empty counts the messages of a queue as lost.
func (o *outbound) empty(q *peerQueue) {
	for count, n := range q.messages {
		if n > 0 {
			o.lose(q, count, n, errGone)
		}
	}
	clear(q.messages)
	q.rpcs, q.bytes = 0, 0
	o.shrunk(q)
}

// lose counts copies that are discarded from a queue. A peer that kept reading until it
// disconnected has merely left: it does not miss these any more than later ones.
func (o *outbound) lose(q *peerQueue, count *tallies, copies int, err error) {
	if q.moves() && o.relay.streams.connTo(q.peer) == nil {
		count.sendLeft.Add(uint64(copies))
		return
	}
	count.sendLost.Add(uint64(copies))
	o.warn(count, q.peer, copies, err)
}

// warn logs copies that a peer does not get.
func (o *outbound) warn(count *tallies, to peer.ID, copies int, err error) {
	if copies = o.dropped.DueAfter(copies); copies > 0 {
		o.relay.opts.Logger.Warn("message not sent to a peer", "topic", count.topic, "peer", to, "error", err, "messages", copies)
	}
}

func (o *outbound) warnUnforwarded(topic string, from peer.ID, err error) {
	if n := o.oversized.Due(); n > 0 {
		o.relay.opts.Logger.Warn("message delivered but not forwarded", "topic", topic, "peer", from, "error", err, "messages", n)
	}
}

func (o *outbound) warnWithheld(from peer.ID, ids int) {
	if ids = o.withheld.DueAfter(ids); ids > 0 {
		o.relay.opts.Logger.Warn("messages not announced to a peer", "peer", from, "error", errBehind, "announcements", ids)
	}
}

// queued counts an RPC that has entered a peer's queue.
func (o *outbound) queued(p peer.ID, rpc *pubsub.RPC) {
	o.mu.Lock()
	defer o.mu.Unlock()
	q := o.of(p)
	if q.rpcs <= 0 {
		q.moved = time.Now()
		q.timed, q.ahead = q.moved, 1
	}
	o.count(q, rpc, 1)
	switch {
	case q.failed:
	case q.bytes > o.maxBytes:
		o.beginShedding(q)
	case q.relief == nil && (q.rpcs >= o.highRPCs || q.bytes >= crowdedBytes):
		q.relief, o.crowding = make(chan struct{}), append(o.crowding, q)
	}
}

// taken counts an RPC that has left a peer's queue, and reports whether it was written.
func (o *outbound) taken(p peer.ID, rpc *pubsub.RPC) (written bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	q := o.queues[p]
	if q == nil || q.link == nil { // counted as lost with its queue
		return false
	}
	before := q.rpcs
	o.count(q, rpc, -1)
	if o.relay.opts.Network == NetworkWaku {
		q.measureWait(before - q.rpcs)
	}
	if written = !q.link.discarded.Load(); written {
		o.relay.backoffs.note(p, rpc)
		q.noteWritten(len(rpc.GetPublish()))
	} else {
		for _, m := range rpc.GetPublish() {
			if count := o.relay.tallied(m.GetTopic()); count != nil {
				o.lose(q, count, 1, errBehind)
			}
		}
	}
	o.shrunk(q)
	return written
}

// measureWait tells the link whether it is late, after some entries were taken. It times the last
// RPC of the queue until that is taken, and then the one that is last by then.
func (q *peerQueue) measureWait(taken int) {
	q.ahead -= taken
	late := time.Since(q.timed) > promiseTime
	switch {
	case q.rpcs <= 0:
		q.link.late.Store(false)
	case q.ahead <= 0:
		q.timed, q.ahead = time.Now(), q.rpcs
		q.link.late.Store(late)
	case late:
		q.link.late.Store(true)
	}
}

func (q *peerQueue) noteWritten(messages int) {
	if q.moved = time.Now(); messages == 0 {
		return
	}
	q.burst, q.wrote = q.unread()+messages, q.moved
}

// unread returns how many written messages may still wait in the stream's window.
func (q *peerQueue) unread() int {
	if time.Since(q.wrote) > drainTime {
		return 0
	}
	return q.burst
}

// count adds an RPC to a queue's sums, or with a sign of -1 takes it out. Announcements of
// topics do not count: gossipsub reports the first of a stream as written but not as queued.
func (o *outbound) count(q *peerQueue, rpc *pubsub.RPC, sign int) {
	if len(rpc.GetSubscriptions()) > 0 {
		return
	}
	entries, bytes := max(1, len(rpc.GetPublish())), 0
	for _, m := range rpc.GetPublish() {
		bytes += len(m.GetData())
		if count := o.relay.tallied(m.GetTopic()); count != nil {
			q.messages[count] += sign
		}
	}
	for _, have := range rpc.GetControl().GetIhave() {
		bytes += digestedID * len(have.GetMessageIDs())
	}
	for _, want := range rpc.GetControl().GetIwant() { // ids of the peer's choice
		for _, id := range want.GetMessageIDs() {
			bytes += max(len(id), digestedID)
		}
	}
	q.rpcs += sign * entries
	q.bytes += sign * (entries*entryBytes + bytes)
}

// shrunk wakes those who wait for a queue that has become shorter.
func (o *outbound) shrunk(q *peerQueue) {
	if q.relief != nil && q.rpcs <= o.highRPCs/2 && q.bytes <= crowdedBytes/2 {
		close(q.relief)
		q.relief, o.crowding = nil, slices.DeleteFunc(o.crowding, func(c *peerQueue) bool { return c == q })
	}
	if q.rpcs > 0 {
		return
	}
	if q.shedding && q.link != nil {
		q.shedding = false
		q.link.setShedding(false)
	}
	if o.flushed != nil {
		close(o.flushed)
		o.flushed = nil
	}
}

// beginShedding discards the queue of a peer that is too far behind.
func (o *outbound) beginShedding(q *peerQueue) {
	if q.shedding {
		return
	}
	q.shedding, q.shed = true, time.Now()
	if q.link == nil { // nothing takes from the queue, and gossipsub drops it only with the peer
		go func() { _ = o.relay.host.Network().ClosePeer(q.peer) }()
		return
	}
	q.link.setShedding(true)
}

// serves reports whether gossipsub has a stream to a peer, or is opening one.
func (o *outbound) serves(p peer.ID) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	q := o.queues[p]
	return q != nil && !q.failed
}

func (o *outbound) linkTo(p peer.ID) *link {
	o.mu.Lock()
	defer o.mu.Unlock()
	if q := o.queues[p]; q != nil {
		return q.link
	}
	return nil
}

// moves reports whether the peer is worth waiting for.
func (q *peerQueue) moves() bool {
	return time.Since(q.moved) < idleTime && time.Since(q.shed) > shunTime
}

// lagging looks for a crowded queue that holds messages of a topic and still moves, other than
// that of the peer except. It returns a channel that is closed on its relief, or nil.
func (o *outbound) lagging(topic *tallies, except peer.ID) <-chan struct{} {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, q := range o.crowding {
		if q.peer != except && q.messages[topic] > 0 && q.moves() {
			return q.relief
		}
	}
	return nil
}

// crowded reports whether a crowded queue holds messages of a topic.
func (o *outbound) crowded(topic *tallies) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.ContainsFunc(o.crowding, func(q *peerQueue) bool { return q.messages[topic] > 0 })
}

// allCrowded returns nil if one of the peers has room, or there is none. Otherwise it returns
// the relief of the queue that has moved last, and when that was.
func (o *outbound) allCrowded(peers []peer.ID) (relief <-chan struct{}, moved time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, p := range peers {
		q := o.queues[p]
		if q == nil || q.relief == nil {
			return nil, time.Time{}
		}
		if !q.moved.Before(moved) {
			relief, moved = q.relief, q.moved
		}
	}
	return relief, moved
}

// flushing returns the links whose queues are empty, with the messages that each peer may not
// have read yet. While another queue still moves, it also returns a channel that is closed when
// it is worth asking again.
func (o *outbound) flushing() (empty map[*link]int, again <-chan struct{}) {
	empty = make(map[*link]int)
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, q := range o.queues {
		switch {
		case q.rpcs <= 0 && q.link != nil:
			empty[q.link] = q.unread()
		case q.rpcs > 0 && !q.failed && q.moves():
			if o.flushed == nil {
				o.flushed = make(chan struct{})
			}
			again = o.flushed
		}
	}
	return empty, again
}
