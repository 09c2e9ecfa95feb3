package trees

import "time"

const (
	firstRequestIDs  = 1           // only one, because one message may fill a link for seconds
	slowPeerDuration = time.Minute // how long a peer counts as slow after an answer that took over retryDelay
)

// A pace limits the requests to one peer, as TCP's slow start does. One request is outstanding at a time, and the
// next may have as many ids as the peer would answer in twice retryDelay. So an idle link takes any backlog within a
// few round trips, and a congested one shows a slow answer after about a second of extra traffic.
type pace struct {
	unanswered map[string]bool // ids of the latest request; gossipsub answers them in any order
	askedAt    time.Duration   // when the latest request was sent
	askedIDs   int             // number of ids in the latest request

	maxNextIDs int           // limit for the next request, if that follows soon
	slowUntil  time.Duration // until when the peer's link counts as congested
}

// maxRequestIDs returns how many ids a request to a peer may have now.
func (r *Router) maxRequestIDs(now time.Duration, p Peer) int {
	pace := r.paces[p]
	switch {
	case r.isOutstanding(now, pace), now < pace.slowUntil:
		return 0
	case now-pace.askedAt > 2*retryDelay: // the measurement is stale: other messages may have another size
		return firstRequestIDs
	}
	return max(pace.maxNextIDs, firstRequestIDs)
}

// isOutstanding reports whether the latest request is not fully answered yet. After maxDelay it counts as lost.
func (r *Router) isOutstanding(now time.Duration, pace pace) bool {
	return len(pace.unanswered) > 0 && now-pace.askedAt <= r.maxDelay
}

// noteRequest starts to time a request, unless an earlier one is outstanding.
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
	pace.askedIDs = len(c.IDs)
	r.paces[c.To] = pace
}

// noteLateCopy notes the arrival of a duplicate, or of a message that was announced first. Unless the copy is a prompt
// answer to a request, more copies may be queued behind it, so the node counts as congested for retryDelay.
func (r *Router) noteLateCopy(now time.Duration, from Peer) {
	pace := r.paces[from]
	if prompt := len(pace.unanswered) > 0 && now-pace.askedAt <= retryDelay; !prompt {
		r.congestedUntil = max(r.congestedUntil, now+retryDelay)
	}
}

// Reading notes that a message from a peer has begun to arrive, or that it has ended. After the end, the node counts
// as congested for as long as the message took: a multiplexer passes on only whole frames, so the beginning of the
// next message may take that long to appear. On a fast link that time is negligible.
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

// congested reports whether copies seem to be queued for this node: one is arriving now, or a late or slow one has
// just arrived. A message that is unfinished after maxDelay counts as lost with its stream.
func (r *Router) congested(now time.Duration) bool {
	for _, began := range r.readingSince {
		if now-began < r.maxDelay {
			return true
		}
	}
	return now < r.congestedUntil
}

// noteAnswer notes that c may answer the outstanding request to its sender. If c completes the answer, the time that
// the answer took sets the peer's pace.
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
	pace.maxNextIDs = pace.askedIDs * int(2*retryDelay/took)
	if took > retryDelay {
		pace.slowUntil = now + slowPeerDuration
	}
	r.paces[c.From] = pace
}
