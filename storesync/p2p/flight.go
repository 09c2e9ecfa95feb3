package p2p

import (
	"sync"
	"time"
)

// A session asks for further messages while earlier ones are under way, or each batch would cost a round trip.
const (
	// maxFlight is how many messages a session has asked for and not received, at most. It writes wants
	// without reading, so their ids must fit into the window of a stream, of which 128 KiB are sure.
	maxFlight = 2048
	// They are at most one part in flightShare of Options.Pending, which other sessions need too, and of
	// Options.Refusals, which they may all exceed. They are asked for in flightBatches or more.
	flightShare   = 4
	flightBatches = 4
)

// A flightLimit is how many messages a session may have asked for and not received. It follows the pace of the
// store, and is shared by all sessions: otherwise each session and each offer would discard a full flight to learn it.
type flightLimit struct {
	highest int
	quick   time.Duration // a batch that the store takes in less time is far from being discarded

	mu      sync.Mutex
	current int
}

func newFlightLimit(o Options) *flightLimit {
	highest := min(maxFlight, o.Pending/flightShare, o.Refusals/flightShare)
	return &flightLimit{highest: highest, quick: o.StepTime / 30, current: highest}
}

func (l *flightLimit) get() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.current
}

// shrink notes that the store was too slow for a session whose limit was tried.
func (l *flightLimit) shrink(tried int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.current = min(l.current, tried/flightBatches)
}

// grow notes how long the store took for a batch. As in TCP's slow start, the limit doubles with each quick flight. So a
// store that is quick only until its queue is full does not bring the highest limit back.
func (l *flightLimit) grow(messages int, took time.Duration) {
	if took >= l.quick {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.current = min(l.current+messages, l.highest)
}
