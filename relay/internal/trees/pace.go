package trees

import "time"

const (
	initialRequestIDs = 1           // a first request has one id, because one message may fill a link for seconds
	slowPeerDuration  = time.Minute // how long a peer counts as slow after an answer that took over retryDelay
)

// A pace limits the requests (IWANTs) to one peer, as TCP's slow start does. One request is outstanding at a time. The
// next may have as many ids as the peer can answer in 2*retryDelay, judging by its last answer. So on an idle link any
// number of missing messages is fetched within a few round trips. On a congested link, the requests add about a second
// of traffic before a slow answer reveals the congestion.
type pace struct {
	unanswered map[string]bool // ids of the latest request; gossipsub answers them in any order
	askedAt    time.Duration   // when the latest request was sent
	askedCount int             // number of ids in the latest request

	maxNextIDs int           // limit for the next request, if it follows within 2*retryDelay of askedAt
	slowUntil  time.Duration // until when the peer's link counts as congested
}

// maxRequestIDs returns how many ids a request to a peer may have now.
func (r *Router) maxRequestIDs(now time.Duration, p Peer) int {
	pace := r.paces[p]
	switch {
	case r.isOutstanding(now, pace), now < pace.slowUntil:
		return 0
	case now-pace.askedAt > 2*retryDelay: // the measurement is stale: other messages may have another size
		return initialRequestIDs
	}
	return max(pace.maxNextIDs, initialRequestIDs)
}

// isOutstanding reports whether the latest request in pace is not fully answered yet. A request counts as lost once
// it is older than maxDelay, the longest time for which the Router postpones a request.
func (r *Router) isOutstanding(now time.Duration, pace pace) bool {
	return len(pace.unanswered) > 0 && now-pace.askedAt <= r.maxDelay
}

// noteRequest starts to time the request c, unless an earlier request to the same peer is outstanding.
func (r *Router) noteRequest(now time.Duration, c Control) {
	pace := r.paces[c.To]
	if r.isOutstanding(now, pace) {
		return
	}
	pace.unanswered = make(map[string]bool, len(c.IDs))
	for _, id := range c.IDs {
		pace.unanswered[id] = true
	}
	pace.askedAt = now
	pace.askedCount = len(c.IDs)
	r.paces[c.To] = pace
}

// noteLateCopy notes the arrival of a duplicate, or of a message whose announcement came before it. Unless the copy is
// a prompt answer to a request, more copies may be queued behind it, so the node counts as congested for retryDelay.
func (r *Router) noteLateCopy(now time.Duration, from Peer) {
	pace := r.paces[from]
	if prompt := len(pace.unanswered) > 0 && now-pace.askedAt <= retryDelay; !prompt {
		r.congestedUntil = max(r.congestedUntil, now+retryDelay)
	}
}

// Reading notes that a message from a peer has begun to arrive or, if begun is false, has been read completely. After
// the message has been read, the node counts as congested for as long again as reading it took. The reason is that
// yamux delivers only whole frames, so the next message may take that long to appear. On a fast link that time is
// negligible.
func (r *Router) Reading(now time.Duration, from Peer, begun bool) {
	if begun {
		r.readingSince[from] = now
		return
	}
	if began, ok := r.readingSince[from]; ok {
		took := min(now-began, r.maxDelay)
		r.congestedUntil = max(r.congestedUntil, now+took)
		delete(r.readingSince, from)
	}
}

// isCongested reports whether peers seem to have copies queued for this node: a copy is being read, or noteLateCopy or
// Reading has just set congestedUntil. A read that began over maxDelay ago is ignored, as if its stream had failed.
func (r *Router) isCongested(now time.Duration) bool {
	for _, began := range r.readingSince {
		if now-began < r.maxDelay {
			return true
		}
	}
	return now < r.congestedUntil
}

// noteAnswer marks c.ID as answered if it is in the latest request to c.From. If c completes the answer, the
// time that the answer took sets the size of the next request, and whether the peer counts as slow.
func (r *Router) noteAnswer(now time.Duration, c Copy) {
	pace := r.paces[c.From]
	if !pace.unanswered[c.ID] {
		return
	}
	delete(pace.unanswered, c.ID)
	if len(pace.unanswered) > 0 {
		return
	}
	took := max(now-pace.askedAt, time.Millisecond)
	pace.maxNextIDs = pace.askedCount * int(2*retryDelay/took)
	if took > retryDelay {
		pace.slowUntil = now + slowPeerDuration
	}
	r.paces[c.From] = pace
}
