package lifecycle

import (
	"cmp"
	"sync"
	"time"
)

// Warning tells when to log something that peers can cause again and again, so that no peer fills the log.
type Warning struct {
	Interval time.Duration // shortest time between two lines in the log; 0: 10 s

	mu     sync.Mutex
	times  int       // that it happened since the last line
	logged time.Time // when the last line was due
}

// Due counts that it happened. If a line in the log is due, Due returns how often it happened since the
// last line, and else 0.
func (w *Warning) Due() (times int) { return w.DueAfter(1) }

// DueAfter is Due for something that happened n times at once.
func (w *Warning) DueAfter(n int) (times int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.times += n
	now := time.Now()
	if now.Sub(w.logged) < cmp.Or(w.Interval, 10*time.Second) {
		return 0
	}
	times, w.times, w.logged = w.times, 0, now
	return times
}
