package clock

import (
	"fmt"
	"log/slog"
	"sync"
	"time"
)

// Messages that wait in a queue and those of a publisher whose clock is behind both look old. But a queue takes
// time to fill, so the age of its messages passes through the whole window, and it holds many bytes.
const (
	latePeriod = 10 * time.Second // messages are judged together for this long
	staleTime  = 3 * latePeriod   // a period that no message has ended by then is not judged
	lateBytes  = 64 << 10         // of a period, at least
	riseTime   = time.Hour        // longest time in which a queue fills; a clock drifts for days
	quarters   = 4                // of the window
)

// lateness tells whether most messages of peers reach the node too late for its archive.
type lateness struct {
	window time.Duration
	logger *slog.Logger

	mu     sync.Mutex
	began  time.Time         // the period
	counts [quarters + 1]int // its messages, by their age in quarters of the window; the last are too old
	bytes  int               // of those that are too old
	passed [quarters]bool    // the quarters that had a message since fresh
	fresh  time.Time         // the end of the last period in which most messages were in the first quarter
	late   time.Duration     // the age of the last message of the last period, if that was late
}

// note takes a message of a peer.
func (l *lateness) note(age time.Duration, size int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if l.began.IsZero() {
		l.began, l.fresh = now, now
	}
	if now.Sub(l.began) > staleTime {
		l.begin(now)
		l.clear()
	}
	quarter := quarters
	if age <= l.window {
		quarter = min(int(quarters*max(age, 0).Seconds()/l.window.Seconds()), quarters-1)
		l.passed[quarter] = true
	} else {
		l.bytes += size
	}
	if l.counts[quarter]++; now.Sub(l.began) >= latePeriod {
		l.judge(now, age)
		l.begin(now)
	}
}

// begin begins a period.
func (l *lateness) begin(now time.Time) { l.began, l.counts, l.bytes = now, [quarters + 1]int{}, 0 }

// clear notes that messages are not late.
func (l *lateness) clear() {
	if l.late > 0 {
		l.logger.Info("messages no longer arrive too late")
	}
	l.late = 0
}

// judge ends a period, whose last message had an age.
func (l *lateness) judge(now time.Time, age time.Duration) {
	all := 0
	for _, n := range l.counts {
		all += n
	}
	if 2*l.counts[0] > all {
		l.fresh = now
		for i := range l.passed {
			l.passed[i] = l.counts[i] > 0
		}
	}
	risen := l.passed[1] && l.passed[2] && l.passed[3] && now.Sub(l.fresh) < riseTime
	was := l.late > 0
	if 2*l.counts[quarters] <= all || l.bytes < lateBytes || !risen && !was {
		l.clear()
		return
	}
	if l.late = max(age, l.window); !was {
		l.logger.Error("messages arrive too late for the archive", "delay", l.late.Round(time.Second), "window", l.window,
			"late", l.counts[quarters], "messages", all)
	}
}

// Late returns how old messages are when they arrive, while that keeps the node from being ready, and otherwise 0.
func (w *Watch) Late() time.Duration {
	l := &w.lateness
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.began) > staleTime { // none arrive any more
		return 0
	}
	return l.late
}

func (w *Watch) readyInTime() error {
	if late := w.Late(); late > 0 {
		return fmt.Errorf("node: not ready: messages arrive %v late, and the archive refuses them as outside --archive-window %v: the node or its links are too slow for the traffic",
			late.Round(time.Second), w.window)
	}
	return nil
}
