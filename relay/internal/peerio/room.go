package peerio

import (
	"math"
	"time"
)

// A Load is a number of messages and their total size.
type Load struct{ Messages, Bytes int }

func (l Load) clamp(lower, upper Load) Load {
	return Load{min(max(l.Messages, lower.Messages), upper.Messages), min(max(l.Bytes, lower.Bytes), upper.Bytes)}
}

// A Backlog says how far a link is behind.
type Backlog struct {
	Wait    time.Duration // how long the oldest message has waited; MaxWait while the link is overloaded
	Stalled time.Duration // for how long the link has had work and has written nothing
	Drops   uint64        // copies that were Refused or Lost

	// held is what the queue holds. room and urgentRoom are the limits that HasRoom applies to it.
	held, room, urgentRoom Load
}

// HasRoom reports whether the link can carry one more message in time. ahead is the load that will go before that
// message but is not queued yet. urgent says that the caller cannot wait for room.
func (b Backlog) HasRoom(ahead Load, urgent bool) bool {
	room := b.room
	if urgent {
		room = b.urgentRoom
	}
	return b.held.Messages+ahead.Messages < room.Messages && b.held.Bytes+ahead.Bytes < room.Bytes
}

// backlog drops the expired messages and returns the queue's state. For roomFreed see Host.Backlog.
func (q *queue) backlog(roomFreed chan<- struct{}) Backlog {
	q.mu.Lock()
	defer q.mu.Unlock()
	if roomFreed != nil {
		q.roomWaiters[roomFreed] = struct{}{}
	}
	now := time.Now()
	q.expire(now)
	return q.backlogAt(now)
}

// The rate of a link that has been idle says nothing about what it can carry, so its room has lower bounds.
const (
	minRoomMessages = 16            // enough to keep a stream busy
	minRoomRate     = 64 << 10 / 10 // bytes a second, 52 kbit/s
)

// urgentRate, 3.4 Mbit/s, is the lowest rate that is assumed of a link when the caller cannot wait.
var urgentRate = rate{messages: 410, bytes: 420_000}

// backlogAt returns the queue's state. The caller holds q.mu.
//
// A queue has room for what its link carries in a fifth of MaxWait at its recent rate. The margin is needed because
// the rate changes, and the transport's buffers make a link look faster at first. A caller that cannot wait gets
// four fifths. A link that is more than half of MaxWait behind has no room.
func (q *queue) backlogAt(now time.Time) Backlog {
	o := q.opts
	b := Backlog{Wait: q.lag(now), Drops: q.drops, held: Load{len(q.held), q.heldBytes}}
	if q.busy() {
		b.Stalled = now.Sub(q.lastProgress)
	}
	if max(b.Wait, b.Stalled) <= o.MaxWait/2 {
		q.rate.decay(now)
		minRoom := Load{minRoomMessages, int(minRoomRate * o.MaxWait.Seconds())}
		b.room = q.rate.loadIn(o.MaxWait/5).clamp(minRoom, Load{(o.QueueMessages + 1) / 2, o.QueueBytes / 2})
		b.urgentRoom = q.rate.loadIn(o.MaxWait*4/5).
			clamp(urgentRate.loadIn(o.MaxWait), Load{o.QueueMessages, o.QueueBytes / 2})
	}
	return b
}

// A rate is what a link has written per second, as an exponential moving average.
type rate struct {
	messages, bytes float64
	updatedAt       time.Time
}

const rateTimeConstant = 4 * time.Second

func (r *rate) loadIn(d time.Duration) Load {
	return Load{int(r.messages * d.Seconds()), int(r.bytes * d.Seconds())}
}

func (r *rate) decay(now time.Time) {
	kept := math.Exp(-now.Sub(r.updatedAt).Seconds() / rateTimeConstant.Seconds())
	r.messages *= kept
	r.bytes *= kept
	r.updatedAt = now
}

func (r *rate) add(now time.Time, l Load) {
	r.decay(now)
	r.messages += float64(l.Messages) / rateTimeConstant.Seconds()
	r.bytes += float64(l.Bytes) / rateTimeConstant.Seconds()
}
