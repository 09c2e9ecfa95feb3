package p2p

import (
	"sync"
	"time"
)

// A session asks for messages in batches, by sending their ids in a want frame. A message is in flight from then until
// it is received. A session asks for further batches while earlier ones are in flight, or each would cost a round trip.
const (
	// maxInFlight limits the messages that a session has in flight. A session writes several want frames without
	// reading in between, so all their ids must fit into the stream's flow-control window. We can rely on a window of
	// 128 KiB.
	maxInFlight = 2048
	// A session has at most Options.pending/inFlightDivisor messages in flight, to leave room for other sessions. It
	// also has at most Options.Refusals/inFlightDivisor, because the messages that are in flight when a peer reaches
	// Options.Refusals still arrive, and may all be refused too.
	inFlightDivisor = 4
	// batchesPerLimit sets the batch size: one want frame asks for at most 1/batchesPerLimit of the inFlightLimit.
	batchesPerLimit = 4
)

// An inFlightLimit is how many messages a session may have in flight. It adapts to the speed of the store: if the
// store is too slow, session.fetch discards the messages in flight and lowers the limit. All sessions share one limit.
// Otherwise a slow store would cause such discards again in each session, and for each list of ids that a peer offers.
type inFlightLimit struct {
	ceiling int

	// The limit grows only if the store accepts a batch in less than maxFastAcceptTime. That is far below the time at
	// which session.receiveBatch starts to discard messages.
	maxFastAcceptTime time.Duration

	mu      sync.Mutex
	current int
}

func newInFlightLimit(o Options) *inFlightLimit {
	ceiling := min(maxInFlight, o.pending/inFlightDivisor, o.Refusals/inFlightDivisor)
	return &inFlightLimit{ceiling: ceiling, maxFastAcceptTime: o.StepTime / 30, current: ceiling}
}

func (l *inFlightLimit) get() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.current
}

// shrink lowers the limit after the store was too slow for a session. usedLimit is the limit that the session used.
func (l *inFlightLimit) shrink(usedLimit int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.current = min(l.current, usedLimit/batchesPerLimit)
}

// grow raises the limit by the number of messages in a batch, if the store accepted the batch quickly. As in TCP's
// slow start, a limit of n doubles only after n messages in fast batches. So a store that is fast only until its queue
// fills up does not bring the limit back to the ceiling.
func (l *inFlightLimit) grow(messages int, acceptTime time.Duration) {
	if acceptTime >= l.maxFastAcceptTime {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.current = min(l.current+messages, l.ceiling)
}
