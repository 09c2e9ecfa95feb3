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

// A Backlog says how far the queue for one peer is behind.
type Backlog struct {
	Wait    time.Duration // how long the oldest message has waited; Options.MaxWait in an overload (see queue.lag)
	Stalled time.Duration // for how long the queue has had work and nothing was written
	Drops   uint64        // messages that were Refused or Lost

	// held is what the queue holds. HasRoom compares it with room or, for a caller that cannot wait, with urgentRoom.
	held, room, urgentRoom Load
}

// HasRoom reports whether one more message can be written to the peer in time. ahead is the load that will go before
// that message but is not queued yet. urgent says that the caller cannot wait for room, and selects a higher limit.
func (b Backlog) HasRoom(ahead Load, urgent bool) bool {
	room := b.room
	if urgent {
		room = b.urgentRoom
	}
	return b.held.Messages+ahead.Messages < room.Messages && b.held.Bytes+ahead.Bytes < room.Bytes
}

// backlog drops the expired messages and returns the queue's state. Unless roomFreed is nil, it is notified once, when
// after a write the queue holds less than half of what Backlog.HasRoom allows.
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

// Backlog.room has these lower bounds, because the measured rate of an idle link says nothing about what it can carry.
const (
	minRoomMessages = 16            // enough to keep a stream busy
	minRoomRate     = 64 << 10 / 10 // bytes a second, 52 kbit/s
)

// minUrgentRate, 3.4 Mbit/s, sets the lower bound for Backlog.urgentRoom.
var minUrgentRate = writeRate{messages: 410, bytes: 420_000}

// backlogAt returns the queue's state. The caller holds q.mu.
//
// A queue has room for as much as it can write in a fifth of MaxWait at its recent rate. It is only a fifth because
// the rate changes, and the transport's buffers make a link look faster at first. urgentRoom allows for
// four fifths. A queue that is more than half of MaxWait behind has no room.
func (q *queue) backlogAt(now time.Time) Backlog {
	o := q.opts
	b := Backlog{Wait: q.lag(now), Drops: q.drops, held: Load{len(q.held), q.heldBytes}}
	if q.hasWork() {
		b.Stalled = now.Sub(q.lastProgress)
	}
	if max(b.Wait, b.Stalled) <= o.MaxWait/2 {
		q.rate.decay(now)
		minRoom := Load{minRoomMessages, int(minRoomRate * o.MaxWait.Seconds())}
		b.room = q.rate.loadIn(o.MaxWait/5).clamp(minRoom, Load{(o.QueueMessages + 1) / 2, o.QueueBytes / 2})
		b.urgentRoom = q.rate.loadIn(o.MaxWait*4/5).
			clamp(minUrgentRate.loadIn(o.MaxWait), Load{o.QueueMessages, o.QueueBytes / 2})
	}
	return b
}

// A writeRate is the number of messages and bytes written per second, as an exponential moving average.
type writeRate struct {
	messages, bytes float64
	updatedAt       time.Time
}

const rateTimeConstant = 4 * time.Second

func (r *writeRate) loadIn(d time.Duration) Load {
	return Load{int(r.messages * d.Seconds()), int(r.bytes * d.Seconds())}
}

func (r *writeRate) decay(now time.Time) {
	kept := math.Exp(-now.Sub(r.updatedAt).Seconds() / rateTimeConstant.Seconds())
	r.messages *= kept
	r.bytes *= kept
	r.updatedAt = now
}

func (r *writeRate) add(now time.Time, l Load) {
	r.decay(now)
	r.messages += float64(l.Messages) / rateTimeConstant.Seconds()
	r.bytes += float64(l.Bytes) / rateTimeConstant.Seconds()
}
