package trees

import (
	"math"
	"slices"
	"time"
)

// minTickInterval is the shortest time between two calls of Tick that Due asks for.
const minTickInterval = 50 * time.Millisecond

const (
	// maxAnnounceDelay is how long an id may wait to be announced in a batch. A small frame costs as much CPU time as a
	// small message, so a shorter delay would give up the saving in exchange for faster repairs.
	maxAnnounceDelay = 400 * time.Millisecond

	// A batch that has waited for piggybackDelay is sent with the next copy for its peer, and so costs no frame.
	piggybackDelay = 200 * time.Millisecond

	// firstAskDelay is how long after an announcement the parent may still bring the message, before the first
	// announcer is asked. After retryDelay all announcers are asked together: if they were asked one after another, a
	// few that withhold the message could outlast gossipsub's cache. The first announcer is asked again too, because its
	// answer may have met a full queue. On a congested link both requests come later: see Router.ask.
	firstAskDelay = 50 * time.Millisecond
	retryDelay    = 500 * time.Millisecond

	// MaxRepair is the longest time from withholding a message to being asked for it, without the link's delays.
	MaxRepair = maxAnnounceDelay + minTickInterval + retryDelay + minTickInterval
)

// A want is a message that was announced and has not arrived.
type want struct {
	id          string
	announcedAt time.Duration // time of the first announcement
	announcers  []Peer        // those that have yet to get the request that is due after retryDelay
	firstAsked  Peer          // the announcer that was asked before retryDelay, if any
	askedAt     time.Duration
}

// Withhold reports whether the copy of an accepted message for a peer is not to be sent. If so, the Router will
// announce the message to the peer instead.
func (r *Router) Withhold(now time.Duration, id string, to Peer) bool {
	m, l := r.messages[id], r.links[to]
	// This node's own messages exist nowhere else, and only links that carry them can slow Publish.
	if m == nil || m.From == "" || l == nil || len(l.pending) >= maxPending || !l.closedByPeer.has(m.route) {
		return false
	}
	if len(l.pending) == 0 {
		l.pendingSince = now
		r.announcing = append(r.announcing, l)
	}
	l.pending = append(l.pending, m)
	return true
}

// Along returns the announcements for a peer that the caller is to send in the same frame as a copy.
func (r *Router) Along(now time.Duration, to Peer) []Control {
	l := r.links[to]
	if l == nil || len(l.pending) == 0 || now-l.pendingSince < piggybackDelay {
		return nil
	}
	r.announcing = slices.DeleteFunc(r.announcing, func(other *link) bool { return other == l })
	return r.announce(now, l, nil)
}

// Announced notes that a peer has announced id in a Have. It returns false if the Router cannot track the
// announcement. The caller must then ask for the message itself, unless it already knows the message.
func (r *Router) Announced(now time.Duration, by Peer, id string) (taken bool) {
	if m := r.messages[id]; m != nil && now-m.arrivedAt <= messageTTL { // older ones stay until Arrived runs
		if free := slices.Index(m.holders[:], nil); free >= 0 {
			m.holders[free] = r.links[by]
		}
		return true
	}
	switch w := r.wanted[id]; {
	case w == nil && len(r.wants) < maxWanted && len(id) <= maxIDBytes:
		w = &want{id: id, announcedAt: now, announcers: []Peer{by}}
		r.wanted[id] = w
		r.wants = append(r.wants, w)
	case w == nil || len(w.announcers) >= maxAnnouncers:
		return false
	case !slices.Contains(w.announcers, by):
		w.announcers = append(w.announcers, by)
	}
	return true
}

// Never is what Due returns if the Router has no work.
const Never time.Duration = math.MaxInt64

// Due returns when Tick is to be called next. Any other call may change that. A fixed period would be simpler, but
// waking an idle process costs almost as much as a small message.
func (r *Router) Due() time.Duration {
	due := Never
	if len(r.announcing) > 0 {
		since := r.announcing[0].pendingSince
		due = min(max(r.quietUntil, since+minTickInterval), since+maxAnnounceDelay)
	}
	if len(r.wants) > 0 {
		due = min(due, r.wants[0].announcedAt+firstAskDelay)
	}
	return max(due, r.tickedAt+minTickInterval)
}

// Tick returns the requests and announcements that are due.
func (r *Router) Tick(now time.Duration) []Control {
	r.tickedAt = now
	out := r.ask(now)
	// Announce on the links that are overdue, and early on one link if the node has announced nothing lately. One is
	// enough: a node that misses a message needs to hear of it from only one neighbour, and if two neighbours both have
	// the message, only the first needs to announce it to the other.
	for ; len(r.announcing) > 0; r.announcing = r.announcing[1:] {
		l := r.announcing[0]
		if now < r.quietUntil && now-l.pendingSince < maxAnnounceDelay {
			break
		}
		out = r.announce(now, l, out)
	}
	return out
}

// announce appends to out a Have for each topic of l's pending messages, and clears l.pending.
func (r *Router) announce(now time.Duration, l *link, out []Control) []Control {
	first := len(out)
	for _, m := range l.pending {
		if slices.Contains(m.holders[:], l) {
			continue
		}
		i := slices.IndexFunc(out[first:], func(c Control) bool { return c.Topic == m.Topic })
		if i < 0 {
			i = len(out) - first
			out = append(out, Control{Kind: Have, To: l.peer, Topic: m.Topic})
		}
		out[first+i].IDs = append(out[first+i].IDs, m.ID)
	}
	if len(out) > first {
		r.quietUntil = now + maxAnnounceDelay
	}
	clear(l.pending)
	l.pending = l.pending[:0]
	return out
}

// ask returns one Want for each peer that is to be asked now.
//
// Announcements overtake the copies that are queued for a slow link, and answers would lengthen that queue. So while
// the link seems congested, requests keep to each peer's pace. To ask nobody then would be simpler, but
// a hostile parent could make messages trickle, and a parent behind a slow link of its own would never be replaced.
func (r *Router) ask(now time.Duration) (out []Control) {
	congested := r.congested(now)
	indexByPeer := make(map[Peer]int)
	request := func(p Peer, id string, paced bool) (sent bool) {
		i, exists := indexByPeer[p]
		ids := 0
		if exists {
			ids = len(out[i].IDs)
		}
		if paced && ids >= r.maxRequestIDs(now, p) {
			return false
		}
		if !exists {
			i = len(out)
			indexByPeer[p] = i
			out = append(out, Control{Kind: Want, To: p})
		}
		out[i].IDs = append(out[i].IDs, id)
		return true
	}
	r.wants = slices.DeleteFunc(r.wants, func(w *want) bool {
		age := now - w.announcedAt
		switch {
		case r.wanted[w.id] != w:
			return true
		case age >= retryDelay:
			paced := congested && age < r.maxDelay
			w.announcers = slices.DeleteFunc(w.announcers, func(p Peer) bool { return request(p, w.id, paced) })
			if len(w.announcers) == 0 { // a later announcement starts a new request
				delete(r.wanted, w.id)
				return true
			}
		case age >= firstAskDelay && w.firstAsked == "":
			if first := w.announcers[0]; request(first, w.id, true) {
				w.firstAsked, w.askedAt = first, now
			}
		}
		return false
	})
	for _, c := range out {
		r.noteRequest(now, c)
	}
	return out
}
