package archive

import (
	"fmt"
	"time"

	"github.com/msgpath/msgpath/message"
)

// checkTimestamp returns an error that wraps ErrTimestamp if the message is outside the window,
// or is restored and older than what the retention keeps.
func (a *Archive) checkTimestamp(r Row, arrival message.Arrival, restored bool) error {
	if window := a.options.Window; window > 0 {
		ahead := time.Unix(0, r.Key.Timestamp).Sub(a.arrivedAt(arrival)) // Sub saturates instead of overflowing
		switch {
		case !restored && r.Message.Timestamp == nil:
			return fmt.Errorf("%w: the message has none", ErrTimestamp)
		case ahead > window, !restored && ahead < -window:
			return fmt.Errorf("%w: %v from its arrival, want at most %v", ErrTimestamp, ahead, window)
		}
	}
	if !restored {
		return nil
	}
	if oldest := a.Oldest(); r.Key.Compare(oldest) < 0 {
		return fmt.Errorf("%w: retention keeps what is from %d or later", ErrTimestamp, oldest.Timestamp)
	}
	return nil
}

// arrivedAt returns the time of an arrival by the archive's clock. The window is measured from the arrival, because
// during an outage of the backend a message may wait for Store for longer than the window.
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
