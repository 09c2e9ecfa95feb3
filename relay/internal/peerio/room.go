package peerio

import (
	"math"
	"time"
)

// A Load is messages and their bytes.
type Load struct{ Messages, Bytes int }

func (l Load) clamp(least, most Load) Load {
	return Load{min(max(l.Messages, least.Messages), most.Messages), min(max(l.Bytes, least.Bytes), most.Bytes)}
}

// A Backlog says how far a link is behind.
type Backlog struct {
	Wait    time.Duration // of the oldest message; MaxWait while the link is overloaded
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

// backlog expires the queue and returns its state. Unless roomFreed is nil, it is notified once when a write
// leaves the queue at most half full.
func (q *queue) backlog(roomFreed chan<- struct{}) Backlog {
	q.mu.Lock()
	defer q.mu.Unlock()
	if roomFreed != nil {
		q.waiters[roomFreed] = struct{}{}
	}
	now := time.Now()
	q.expire(now)
	return q.backlogAt(now)
}

// The rate of a link that has been idle says nothing about what it can carry, so its room has lower bounds.
const (
	leastMessages = 16            // keep a stream busy
	leastRate     = 64 << 10 / 10 // bytes a second, 52 kbit/s
)

// urgentRate, 3.4 Mbit/s, is assumed of every link for a caller that cannot wait.
var urgentRate = rate{messages: 410, bytes: 420_000}

// backlogAt is called with q.mu held. A queue has room for what its link has lately carried in a fifth of MaxWait:
// a link's rate changes, and the transport's buffers make it look faster at first. A caller that cannot wait gets
// four fifths. A link that is half of MaxWait behind has no room.
func (q *queue) backlogAt(now time.Time) Backlog {
	o := q.opts
	b := Backlog{Wait: q.behind(now), Drops: q.drops, held: Load{len(q.held), q.bytes}}
	if q.busy() {
		b.Stalled = now.Sub(q.moved)
	}
	if max(b.Wait, b.Stalled) <= o.MaxWait/2 {
		q.rate.age(now)
		least := Load{leastMessages, int(leastRate * o.MaxWait.Seconds())}
		b.room = q.rate.in(o.MaxWait/5).clamp(least, Load{(o.QueueMessages + 1) / 2, o.QueueBytes / 2})
		b.urgentRoom = q.rate.in(o.MaxWait*4/5).clamp(urgentRate.in(o.MaxWait), Load{o.QueueMessages, o.QueueBytes / 2})
	}
	return b
}

// rate is what a link has written per second, as an average that forgets with the time constant rateTime.
type rate struct {
	messages, bytes float64
	at              time.Time
}

const rateTime = 4 * time.Second

func (r *rate) in(d time.Duration) Load {
	return Load{int(r.messages * d.Seconds()), int(r.bytes * d.Seconds())}
}

func (r *rate) age(now time.Time) {
	kept := math.Exp(-now.Sub(r.at).Seconds() / rateTime.Seconds())
	r.messages, r.bytes, r.at = r.messages*kept, r.bytes*kept, now
}

func (r *rate) add(now time.Time, l Load) {
	r.age(now)
	r.messages += float64(l.Messages) / rateTime.Seconds()
	r.bytes += float64(l.Bytes) / rateTime.Seconds()
}
