package trees

import (
	"math"
	"slices"
	"time"
)

// minTickInterval is the shortest interval between two calls of Tick that NextTick asks for.
const minTickInterval = 50 * time.Millisecond

const (
	// maxAnnounceDelay is how long an id may wait to be announced (by IHAVE) in a batch. Sending a small batch costs as
	// much CPU time as sending a small message. A shorter delay would speed up repairs, but lose the CPU time that
	// withholding copies saves.
	maxAnnounceDelay = 400 * time.Millisecond

	// A batch that has waited for piggybackDelay is sent along with the next message to its peer, which saves a frame.
	piggybackDelay = 200 * time.Millisecond

	// firstAskDelay and retryDelay count from the first announcement of a missing message. The node waits for
	// firstAskDelay, because its parent, the peer that usually delivers first, may still deliver the message. Then it
	// asks the first announcer. After retryDelay it asks all announcers at once: if it asked them in turn, a few that
	// do not answer could stall it until the message has left gossipsub's cache. The first announcer is asked again
	// too, because a full queue may have dropped its answer. On a congested link both requests come later: see
	// Router.dueRequests.
	firstAskDelay = 50 * time.Millisecond
	retryDelay    = 500 * time.Millisecond

	// MaxRepairDelay is the longest time from withholding a message from a peer until that peer requests it, not
	// counting the delays of their link.
	MaxRepairDelay = maxAnnounceDelay + minTickInterval + retryDelay + minTickInterval
)

// A want is a message that was announced and has not arrived.
type want struct {
	id           string
	announcedAt  time.Duration // time of the first announcement
	announcers   []Peer        // the peers that announced it and are still to be asked after retryDelay
	firstAsked   Peer          // the announcer that was asked before retryDelay, if any
	firstAskedAt time.Duration
}

// Withhold reports whether the caller must skip sending the accepted message id to a peer. If so, the Router will
// announce the message to the peer (by IHAVE) instead.
func (r *Router) Withhold(now time.Duration, id string, to Peer) bool {
	m := r.messages[id]
	l := r.links[to]
	// This node's own messages (m.From == "") are never withheld. No other node has them yet, and a slow link can
	// exert backpressure on Relay.Publish only if they are queued on that link. Other messages are withheld only if
	// the peer has closed their route, that is, asked for mere announcements of that publisher's messages on the topic.
	if m == nil || m.From == "" || l == nil || len(l.pending) >= maxPendingIDs || !l.closedByPeer.has(m.route) {
		return false
	}
	if len(l.pending) == 0 {
		l.pendingSince = now
		r.pendingLinks = append(r.pendingLinks, l)
	}
	l.pending = append(l.pending, m)
	return true
}

// Piggyback returns the announcements to piggyback on a message that the caller is about to send to a peer.
func (r *Router) Piggyback(now time.Duration, to Peer) []Control {
	l := r.links[to]
	if l == nil || len(l.pending) == 0 || now-l.pendingSince < piggybackDelay {
		return nil
	}
	r.pendingLinks = slices.DeleteFunc(r.pendingLinks, func(other *link) bool { return other == l })
	return r.appendHaves(now, l, nil)
}

// ReceivedHave notes that a peer has announced id in a Have (an IHAVE). It returns false if the Router cannot track the
// announcement. The caller must then ask for the message itself, unless it already knows the message.
func (r *Router) ReceivedHave(now time.Duration, by Peer, id string) (tracked bool) {
	// The age must be checked, because an expired record stays until the next call of Arrived.
	if m := r.messages[id]; m != nil && now-m.arrivedAt <= messageTTL {
		if free := slices.Index(m.announcedBy[:], nil); free >= 0 {
			m.announcedBy[free] = r.links[by]
		}
		return true
	}
	switch w := r.wantByID[id]; {
	case w == nil && len(r.wants) < maxWanted && len(id) <= maxIDBytes:
		w = &want{id: id, announcedAt: now, announcers: []Peer{by}}
		r.wantByID[id] = w
		r.wants = append(r.wants, w)
	case w == nil || len(w.announcers) >= maxAnnouncers:
		return false
	case !slices.Contains(w.announcers, by):
		w.announcers = append(w.announcers, by)
	}
	return true
}

// Never is what NextTick returns if the Router has no work.
const Never time.Duration = math.MaxInt64

// NextTick returns when Tick is to be called next. A call of any other method may change that time. Ticking at a fixed
// interval would be simpler, but waking an idle process costs almost as much CPU time as a small message.
func (r *Router) NextTick() time.Duration {
	due := Never
	if len(r.pendingLinks) > 0 {
		since := r.pendingLinks[0].pendingSince
		due = min(max(r.nextEarlyAnnounceAt, since+minTickInterval), since+maxAnnounceDelay)
	}
	if len(r.wants) > 0 {
		due = min(due, r.wants[0].announcedAt+firstAskDelay)
	}
	return max(due, r.tickedAt+minTickInterval)
}

// Tick returns the requests and announcements that are due.
func (r *Router) Tick(now time.Duration) []Control {
	r.tickedAt = now
	out := r.dueRequests(now)
	// Announce on each link whose ids have waited for maxAnnounceDelay. If the node has announced nothing for that
	// long, also announce early, on the link that has waited longest. One link is enough: a node that misses a message
	// needs to hear of it from only one neighbour. And if two neighbours both have the message, an announcement by one
	// saves the other from announcing it back.
	for ; len(r.pendingLinks) > 0; r.pendingLinks = r.pendingLinks[1:] {
		l := r.pendingLinks[0]
		if now < r.nextEarlyAnnounceAt && now-l.pendingSince < maxAnnounceDelay {
			break
		}
		out = r.appendHaves(now, l, out)
	}
	return out
}

// appendHaves appends to out a Have for each topic of l's pending messages, and clears l.pending. It skips the
// messages that l's peer has announced itself.
func (r *Router) appendHaves(now time.Duration, l *link, out []Control) []Control {
	first := len(out)
	for _, m := range l.pending {
		if slices.Contains(m.announcedBy[:], l) {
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
		r.nextEarlyAnnounceAt = now + maxAnnounceDelay
	}
	clear(l.pending)
	l.pending = l.pending[:0]
	return out
}

// dueRequests returns one Want (an IWANT) for each peer that is to be asked now.
//
// On a slow link, an announcement can arrive while the message itself is still queued, and an answer to a request
// would lengthen that queue. So while this node seems congested, maxRequestIDs limits the requests to each peer.
// Sending no requests at all would be simpler. But then a hostile parent could keep the node congested by sending
// slowly, and a parent with a slow link of its own would never be replaced.
func (r *Router) dueRequests(now time.Duration) (out []Control) {
	congested := r.isCongested(now)
	indexByPeer := make(map[Peer]int)
	addRequest := func(p Peer, id string, paced bool) (added bool) {
		i, exists := indexByPeer[p]
		idCount := 0
		if exists {
			idCount = len(out[i].IDs)
		}
		if paced && idCount >= r.maxRequestIDs(now, p) {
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
		case r.wantByID[w.id] != w: // the message has arrived
			return true
		case age >= retryDelay:
			paced := congested && age < r.maxDelay
			w.announcers = slices.DeleteFunc(w.announcers, func(p Peer) bool { return addRequest(p, w.id, paced) })
			if len(w.announcers) == 0 { // a later announcement starts a new request
				delete(r.wantByID, w.id)
				return true
			}
		case age >= firstAskDelay && w.firstAsked == "":
			if first := w.announcers[0]; addRequest(first, w.id, true) {
				w.firstAsked, w.firstAskedAt = first, now
			}
		}
		return false
	})
	for _, c := range out {
		r.noteRequest(now, c)
	}
	return out
}
