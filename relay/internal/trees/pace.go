package trees

import "time"

const (
	firstRequest = 1           // ids in the first request to a peer; one message may fill a link for seconds
	slowTime     = time.Minute // how long a peer counts as slow after an answer that took retryTime
)

// A pace limits the requests to one peer, as TCP's slow start does. One request is outstanding at a time, and the
// next may have as many ids as the peer would answer in twice retryTime. So a free link takes any backlog within a
// few round trips, and a congested one shows a slow answer after about a second of extra traffic.
type pace struct {
	unanswered map[string]bool // ids of the latest request; gossipsub answers them in any order
	askedAt    time.Duration   // when the latest request was sent
	asked      int             // its ids

	next      int           // ids that the next request may have, if it follows soon
	slowUntil time.Duration // until when the peer's link counts as congested
}

// allowance returns how many ids a request to a peer may have now.
func (r *Router) allowance(now time.Duration, p Peer) int {
	pace := r.paces[p]
	switch {
	case r.outstanding(now, pace), now < pace.slowUntil:
		return 0
	case now-pace.askedAt > 2*retryTime: // other messages may have another size
		return firstRequest
	}
	return max(pace.next, firstRequest)
}

// outstanding reports whether a request has no answer yet. After maxDelay it is taken for lost.
func (r *Router) outstanding(now time.Duration, pace pace) bool {
	return len(pace.unanswered) > 0 && now-pace.askedAt <= r.maxDelay
}

// noteRequest starts to time a request, unless an earlier one is outstanding.
func (r *Router) noteRequest(now time.Duration, c Control) {
	pace := r.paces[c.To]
	if r.outstanding(now, pace) {
		return
	}
	pace.unanswered = make(map[string]bool, len(c.IDs))
	for _, id := range c.IDs {
		pace.unanswered[id] = true
	}
	pace.askedAt = now
	pace.asked = len(c.IDs)
	r.paces[c.To] = pace
}

// noteFlow notes a wanted message or a duplicate. Unless it is a prompt answer, more copies may wait behind it.
func (r *Router) noteFlow(now time.Duration, from Peer) {
	pace := r.paces[from]
	if prompt := len(pace.unanswered) > 0 && now-pace.askedAt <= retryTime; !prompt {
		r.flowingUntil = max(r.flowingUntil, now+retryTime)
	}
}

// Reading notes that a message from a peer has begun to arrive, or that it has ended. The next one may take as long
// before its beginning is seen, because a multiplexer passes on only whole frames. On a wide link that is no time.
func (r *Router) Reading(now time.Duration, from Peer, begun bool) {
	if begun {
		r.reading[from] = now
		return
	}
	if began, ok := r.reading[from]; ok {
		took := min(now-began, r.maxDelay)
		r.flowingUntil = max(r.flowingUntil, now+took)
		delete(r.reading, from)
	}
}

// congested reports whether copies seem to be queued for this node: one is arriving now, or a late or slow one has
// just arrived. A message that is unfinished after maxDelay is taken for lost with its stream.
func (r *Router) congested(now time.Duration) bool {
	for _, began := range r.reading {
		if now-began < r.maxDelay {
			return true
		}
	}
	return now < r.flowingUntil
}

// noteAnswer ends the outstanding request of the copy's sender, if the copy is its last.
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
	pace.next = pace.asked * int(2*retryTime/took)
	if took > retryTime {
		pace.slowUntil = now + slowTime
	}
	r.paces[c.From] = pace
}
