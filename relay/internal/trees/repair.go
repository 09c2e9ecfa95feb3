package trees

import (
	"math"
	"slices"
	"time"
)

// tickTime is the least time between two calls of Tick that a Router asks for.
const tickTime = 50 * time.Millisecond

const (
	// announceTime is how long an id may wait for its batch. A small frame costs as much CPU time as a small
	// message, so a shorter time would trade the saving for faster repairs.
	announceTime = 400 * time.Millisecond

	// From shareTime on, a batch goes along with the next copy for its peer, and so costs no frame.
	shareTime = 200 * time.Millisecond

	// firstAskTime is how long after an announcement the parent may still bring the message. At retryTime all
	// announcers are asked together: one after another, a few that withhold could outlast gossipsub's cache. That
	// includes the first, whose answer may have met a full queue. On a congested link both are later: see Router.ask.
	firstAskTime = 50 * time.Millisecond
	retryTime    = 500 * time.Millisecond

	// MaxRepair is the longest time from withholding a message to being asked for it, without the link's delays.
	MaxRepair = announceTime + tickTime + retryTime + tickTime
)

// A want is a message that was announced and has not arrived.
type want struct {
	id      string
	at      time.Duration // of the first announcement
	waiting []Peer        // announcers that were not asked since retryTime
	asked   Peer          // the announcer that was asked before retryTime
	askedAt time.Duration
}

// Withhold reports whether the copy of an accepted message for a peer is not to be sent. It is then announced.
func (r *Router) Withhold(now time.Duration, id string, to Peer) bool {
	m, l := r.messages[id], r.links[to]
	// This node's own messages exist nowhere else, and only links that carry them can slow Publish.
	if m == nil || m.From == "" || l == nil || len(l.pending) >= maxPending || !l.closed.has(m.route) {
		return false
	}
	if len(l.pending) == 0 {
		l.since, r.announcing = now, append(r.announcing, l)
	}
	l.pending = append(l.pending, m)
	return true
}

// Along returns the announcements that are to share the frame of a copy for a peer.
func (r *Router) Along(now time.Duration, to Peer) []Control {
	l := r.links[to]
	if l == nil || len(l.pending) == 0 || now-l.since < shareTime {
		return nil
	}
	r.announcing = slices.DeleteFunc(r.announcing, func(other *link) bool { return other == l })
	return r.announce(now, l, nil)
}

// Announced notes one id of a peer's Have. If it returns false, the caller must ask for the message or know it.
func (r *Router) Announced(now time.Duration, by Peer, id string) (taken bool) {
	if m := r.messages[id]; m != nil && now-m.at <= messageTime { // only arrivals remove older ones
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

// Never is the time of the next Tick of a Router that has no work.
const Never time.Duration = math.MaxInt64

// Due returns when Tick is to be called next. Any other call may change that. A fixed period would be simpler, but
// waking an idle process costs almost as much as a small message.
func (r *Router) Due() time.Duration {
	due := Never
	if len(r.announcing) > 0 {
		since := r.announcing[0].since
		due = min(max(r.quiet, since+tickTime), since+announceTime)
	}
	if len(r.wants) > 0 {
		due = min(due, r.wants[0].at+firstAskTime)
	}
	return max(due, r.ticked+tickTime)
}

// Tick returns the requests and announcements that are due.
func (r *Router) Tick(now time.Duration) []Control {
	r.ticked = now
	out := r.ask(now)
	// The links that are overdue, and one early if the node has been quiet. A node that misses a message needs to hear
	// of it from only one neighbour, and of two neighbours that both have it only the first need speak.
	for ; len(r.announcing) > 0; r.announcing = r.announcing[1:] {
		l := r.announcing[0]
		if now < r.quiet && now-l.since < announceTime {
			break
		}
		out = r.announce(now, l, out)
	}
	return out
}

// announce appends a Have for each topic with pending ids.
func (r *Router) announce(now time.Duration, l *link, out []Control) []Control {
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
	if len(out) > first {
		r.quiet = now + announceTime
	}
	clear(l.pending)
	l.pending = l.pending[:0]
	return out
}

// ask returns one Want for each peer that is to be asked now.
//
// Announcements overtake the copies that wait for a narrow link, and answers would add to that wait. So while
// the link seems congested, requests keep to each peer's pace. To ask nobody then would be simpler, but
// a hostile parent could make messages trickle, and a parent behind a narrow link of its own would never be replaced.
func (r *Router) ask(now time.Duration) (out []Control) {
	congested := r.congested(now)
	place := make(map[Peer]int)
	request := func(p Peer, id string, paced bool) (sent bool) {
		i, begun := place[p]
		ids := 0
		if begun {
			ids = len(out[i].IDs)
		}
		if paced && ids >= r.allowance(now, p) {
			return false
		}
		if !begun {
			i = len(out)
			place[p], out = i, append(out, Control{Kind: Want, To: p})
		}
		out[i].IDs = append(out[i].IDs, id)
		return true
	}
	r.wants = slices.DeleteFunc(r.wants, func(w *want) bool {
		age := now - w.at
		switch {
		case r.wanted[w.id] != w:
			return true
		case age >= retryTime:
			paced := congested && age < r.maxDelay
			w.waiting = slices.DeleteFunc(w.waiting, func(p Peer) bool { return request(p, w.id, paced) })
			if len(w.waiting) == 0 { // a later announcement starts a new request
				delete(r.wanted, w.id)
				return true
			}
		case age >= firstAskTime && w.asked == "":
			if first := w.waiting[0]; request(first, w.id, true) {
				w.asked, w.askedAt = first, now
			}
		}
		return false
	})
	for _, c := range out {
		r.noteRequest(now, c)
	}
	return out
}
