package filter

import (
	"fmt"
	"sync/atomic"
)

// Drop is why a copy of a message was not pushed. A copy is one message on its way to one subscribed peer.
type Drop uint8

const (
	DropQueue   Drop = iota // the peer's queue was full
	DropStream              // no stream could be opened to the peer
	DropWrite               // the copy could not be written, or not in time
	DropRemoved             // the peer's subscription ended before the copy was written
	numDrops
)

// String returns the cause as a metric's label.
func (d Drop) String() string {
	return enumName("Drop", []string{"queue", "stream", "write", "removed"}, uint8(d))
}

// Refusal is why a request was refused.
type Refusal uint8

const (
	RefuseMalformed Refusal = iota // the bytes do not decode as a request: 400
	RefuseInvalid                  // a field is missing or too large: 400
	RefuseUnknown                  // the peer has no such subscription: 404
	RefuseFull                     // the server has no room for more subscriptions: 503
	numRefusals
)

// String returns the cause as a metric's label.
func (r Refusal) String() string {
	return enumName("Refusal", []string{"malformed", "invalid", "unknown", "full"}, uint8(r))
}

// statusCode returns the status code with which a request is refused for r.
func (r Refusal) statusCode() uint32 {
	switch r {
	case RefuseUnknown:
		return StatusNotFound
	case RefuseFull:
		return StatusUnavailable
	}
	return StatusBadRequest
}

// Removal is why a peer is no longer subscribed.
type Removal uint8

const (
	RemoveUnsubscribed Removal = iota // the peer unsubscribed from everything
	RemoveExpired                     // the peer neither subscribed nor pinged within Options.TTL
	RemoveUnreachable                 // pushes to the peer failed for Options.Unreachable
	RemoveStopped                     // the server stopped
	RemoveReplaced                    // Options.MaxPeers was reached, and a new peer replaced this one
	numRemovals
)

// String returns the cause as a metric's label.
func (r Removal) String() string {
	return enumName("Removal", []string{"unsubscribed", "expired", "unreachable", "stopped", "replaced"}, uint8(r))
}

func enumName(typeName string, names []string, i uint8) string {
	if int(i) < len(names) {
		return names[i]
	}
	return fmt.Sprintf("%s(%d)", typeName, i)
}

// Stats are the counts of a Server since it was made. A copy is one message on its way to one subscribed peer.
// Whenever no copy is queued or being written,
//
//	Copies = Pushed + the sum of Dropped.
type Stats struct {
	Subscribers int // peers subscribed now
	Topics      int // subscriptions of these peers: pairs of pubsub and content topic
	Waiting     int // copies in the queues of these peers

	Due       uint64 // messages with subscribers that Match marked as due to be pushed
	Repeated  uint64 // messages with subscribers that Match skipped, having marked them within Options.Window
	Forgotten uint64 // messages forgotten before Options.Window had passed, to stay within Options.WindowHashes

	Copies  uint64           // copies of due messages, one for each subscriber
	Pushed  uint64           // copies written to their peers' streams
	Dropped [numDrops]uint64 // copies dropped, indexed by Drop

	Requests uint64              // requests answered with success
	Refused  [numRefusals]uint64 // requests refused, indexed by Refusal
	Removed  [numRemovals]uint64 // peers removed, indexed by Removal

	RateLimited uint64 // requests refused unread, because of Options.RequestRate; not in Refused
}

// tallies are the counts of Stats that only grow.
type tallies struct {
	due, repeated, copies, pushed, requests, rateLimited atomic.Uint64

	dropped [numDrops]atomic.Uint64
	refused [numRefusals]atomic.Uint64
	removed [numRemovals]atomic.Uint64
}

func loadCounts(to []uint64, from []atomic.Uint64) {
	for i := range from {
		to[i] = from[i].Load()
	}
}

// Stats returns the counts of s.
func (s *Server) Stats() Stats {
	t := &s.tally
	stats := Stats{
		Due: t.due.Load(), Repeated: t.repeated.Load(), Forgotten: s.window.forgottenEarly(),
		Copies: t.copies.Load(), Pushed: t.pushed.Load(), Requests: t.requests.Load(), RateLimited: t.rateLimited.Load(),
	}
	loadCounts(stats.Dropped[:], t.dropped[:])
	loadCounts(stats.Refused[:], t.refused[:])
	loadCounts(stats.Removed[:], t.removed[:])
	s.mu.RLock()
	defer s.mu.RUnlock()
	stats.Subscribers = len(s.table.peers)
	for _, sub := range s.table.peers {
		stats.Topics += len(sub.criteria)
		stats.Waiting += sub.live.frames.Len() + sub.missed.frames.Len()
	}
	return stats
}
