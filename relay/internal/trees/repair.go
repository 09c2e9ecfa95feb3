package trees

import (
	"slices"
	"time"
)

// TickTime is how often a busy Router wants a call of Tick.
const TickTime = 50 * time.Millisecond

const (
	// announceTime is how long an id may wait for its batch. A small frame costs as much CPU time as a small
	// message, so a shorter time would trade the saving for faster repairs.
	announceTime = 400 * time.Millisecond

	// patience is how long after an announcement the parent may still bring the message. At retryTime all
	// announcers are asked together: one after another, a few that withhold could outlast gossipsub's cache. That
	// includes the first, whose answer may have met a full queue.
	patience  = 50 * time.Millisecond
	retryTime = 500 * time.Millisecond

	// MaxRepair is the longest time from withholding a message to being asked for it, without the link's delays.
	MaxRepair = announceTime + TickTime + retryTime + TickTime
)

// A want is a message that was announced and has not arrived.
type want struct {
	id      string
	at      time.Duration // of the first announcement
	waiting []Peer        // announcers that were not asked
	asked   Peer
	askedAt time.Duration
}

// Withhold reports whether the copy of an accepted message for a peer is not to be sent. It is then announced.
func (r *Router) Withhold(now time.Duration, id string, to Peer) bool {
	m, l := r.messages[id], r.links[to]
	// This node's own messages exist nowhere else, and only links that carry them can slow Publish.
	if m == nil || m.From == "" || l == nil || len(l.pending) >= maxPending {
		return false
	}
	if _, closed := l.closed[m.route]; !closed {
		return false
	}
	if len(l.pending) == 0 {
		l.since, r.announcing = now, append(r.announcing, l)
	}
	l.pending = append(l.pending, m)
	return true
}

// Announced notes one id of a peer's Have. If it returns false, the caller must ask for the message or know it.
func (r *Router) Announced(now time.Duration, by Peer, id string) (taken bool) {
	if m := r.messages[id]; m != nil {
		if free := slices.Index(m.holders[:], nil); free >= 0 {
			m.holders[free] = r.links[by]
		}
		return true
	}
	switch w := r.wanted[id]; {
	case w == nil && len(r.wants) < maxWanted && len(id) <= maxID:
		w = &want{id: id, at: now, waiting: []Peer{by}}
		r.wanted[id], r.wants = w, append(r.wants, w)
	case w == nil || len(w.waiting) >= maxAnnouncers:
		return false
	case !slices.Contains(w.waiting, by):
		w.waiting = append(w.waiting, by)
	}
	return true
}

// Busy reports whether Tick may have work.
func (r *Router) Busy() bool { return len(r.announcing)+len(r.wants) > 0 }

// Tick returns the requests and announcements that are due.
func (r *Router) Tick(now time.Duration) []Control {
	out := r.ask(now)
	// One link a tick, and those that are overdue. A node that misses a message needs to hear of it from only one
	// neighbour, and of two neighbours that both have it only the first need speak.
	for before := len(out); len(r.announcing) > 0; r.announcing = r.announcing[1:] {
		l := r.announcing[0]
		if len(out) > before && now-l.since < announceTime {
			break
		}
		out = l.announce(out)
	}
	return out
}

// announce appends a Have for each topic with pending ids.
func (l *link) announce(out []Control) []Control {
	first := len(out)
	for _, m := range l.pending {
		if slices.Contains(m.holders[:], l) {
			continue
		}
		i := slices.IndexFunc(out[first:], func(c Control) bool { return c.Topic == m.Topic })
		if i < 0 {
			i, out = len(out)-first, append(out, Control{Kind: Have, To: l.peer, Topic: m.Topic})
		}
		out[first+i].IDs = append(out[first+i].IDs, m.ID)
	}
	clear(l.pending)
	l.pending = l.pending[:0]
	return out
}

// ask returns one Want for each peer that is to be asked now.
func (r *Router) ask(now time.Duration) (out []Control) {
	place := make(map[Peer]int)
	request := func(p Peer, id string) {
		if _, ok := place[p]; !ok {
			place[p], out = len(out), append(out, Control{Kind: Want, To: p})
		}
		out[place[p]].IDs = append(out[place[p]].IDs, id)
	}
	r.wants = slices.DeleteFunc(r.wants, func(w *want) bool {
		switch {
		case r.wanted[w.id] != w:
			return true
		case now-w.at >= retryTime: // a later announcement starts a new request
			if w.asked != "" && !slices.Contains(w.waiting, w.asked) {
				request(w.asked, w.id)
			}
			for _, p := range w.waiting {
				request(p, w.id)
			}
			delete(r.wanted, w.id)
			return true
		case now-w.at >= patience && w.asked == "":
			w.asked, w.askedAt, w.waiting = w.waiting[0], now, w.waiting[1:]
			request(w.asked, w.id)
		}
		return false
	})
	return out
}
