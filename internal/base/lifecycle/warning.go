package lifecycle

import (
	"cmp"
	"sync"
	"time"
)

// Warning rate-limits the logging of an event that peers can cause repeatedly, so that no peer can fill the log.
type Warning struct {
	Interval time.Duration // shortest time between two lines in the log; 0: 10 s

	mu         sync.Mutex
	unlogged   int       // occurrences since the last line in the log
	lastLogged time.Time // when Due or DueAfter last told the caller to log
}

// Due counts one occurrence of the event. If it is time to log a line, Due returns the number of occurrences since the
// last line. Otherwise it returns 0.
func (w *Warning) Due() (times int) { return w.DueAfter(1) }

// DueAfter is like Due, but counts n occurrences at once.
func (w *Warning) DueAfter(n int) (times int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.unlogged += n
	now := time.Now()
	if now.Sub(w.lastLogged) < cmp.Or(w.Interval, 10*time.Second) {
		return 0
	}
	times = w.unlogged
	w.unlogged = 0
	w.lastLogged = now
	return times
}
