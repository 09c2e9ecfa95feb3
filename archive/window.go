package archive

import (
	"fmt"
	"time"

	"github.com/msgpath/msgpath/message"
)

// checkTimestamp returns an error that wraps ErrTimestamp if r's timestamp is further than Options.Window from its
// arrival. If isRestore is set, the window limits only timestamps in the future, and r's key must not be below Oldest.
func (a *Archive) checkTimestamp(r Row, arrival message.Arrival, isRestore bool) error {
	if window := a.options.Window; window > 0 {
		ahead := time.Unix(0, r.Key.Timestamp).Sub(a.arrivedAt(arrival)) // Sub saturates instead of overflowing
		switch {
		case !isRestore && r.Message.Timestamp == nil:
			return fmt.Errorf("%w: the message has none", ErrTimestamp)
		case ahead > window, !isRestore && ahead < -window:
			return fmt.Errorf("%w: it differs from the arrival time by %v, and the archive window is %v",
				ErrTimestamp, ahead, window)
		}
	}
	if !isRestore {
		return nil
	}
	if oldest := a.Oldest(); r.Key.Compare(oldest) < 0 {
		return fmt.Errorf("%w: before the retention cutoff %d", ErrTimestamp, oldest.Timestamp)
	}
	return nil
}

// arrivedAt converts the time of an arrival to the clock Options.Now. Options.Window is measured from the arrival,
// because during an outage of the backend a message may wait longer than the window before Store is called for it.
func (a *Archive) arrivedAt(arrival message.Arrival) time.Time {
	at := time.Unix(0, arrival.At)
	switch {
	case arrival.At == 0:
		return a.options.Now()
	case a.usesSystemClock:
		return at
	}
	return a.options.Now().Add(-time.Since(at))
}
