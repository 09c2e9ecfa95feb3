package p2p

import (
	"sync"
	"time"
)

// A message is in flight if a session has asked for it and not received it yet. A session asks for further messages
// while earlier ones are in flight, or each batch would cost a round trip.
const (
	// maxInFlight limits the messages that a session has in flight. A session writes wants without reading, so their
	// ids must fit into the stream's flow-control window, of which 128 KiB can be relied on.
	maxInFlight = 2048
	// The limit is also at most Options.Pending/inFlightDivisor, because other sessions need room too, and at most
	// Options.Refusals/inFlightDivisor, because all messages in flight may be refused after Refusals is reached.
	inFlightDivisor = 4
	// batchesPerLimit is the least number of batches into which a session divides its limit.
	batchesPerLimit = 4
)

// An inFlightLimit is how many messages a session may have in flight. It adapts to the speed of the store. All sessions
// share it: otherwise each session and each offer would discard the messages in flight to learn that speed again.
type inFlightLimit struct {
	ceiling           int
	maxFastAcceptTime time.Duration // the limit grows only if the store accepts a batch in less time

	mu      sync.Mutex
	current int
}

func newInFlightLimit(o Options) *inFlightLimit {
	ceiling := min(maxInFlight, o.Pending/inFlightDivisor, o.Refusals/inFlightDivisor)
	return &inFlightLimit{ceiling: ceiling, maxFastAcceptTime: o.StepTime / 30, current: ceiling}
}

func (l *inFlightLimit) get() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.current
}

// shrink lowers the limit, because the store was too slow for a session that ran with usedLimit.
func (l *inFlightLimit) shrink(usedLimit int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.current = min(l.current, usedLimit/batchesPerLimit)
}

// grow raises the limit by the messages of a batch if the store took them fast. As in TCP's slow start, the limit
// doubles only after a full limit's worth of fast batches. So a store that is fast only until its queue is full does
// not bring the limit back to the ceiling.
func (l *inFlightLimit) grow(messages int, took time.Duration) {
	if took >= l.maxFastAcceptTime {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.current = min(l.current+messages, l.ceiling)
}
