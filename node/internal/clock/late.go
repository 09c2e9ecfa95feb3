package clock

import (
	"fmt"
	"log/slog"
	"sync"
	"time"
)

// A message looks old both if it has waited in a queue and if its publisher's clock is behind. Two things tell a queue
// apart: it holds many bytes, and it takes time to fill, so the age of messages rises through the whole window.
const (
	periodDuration   = 10 * time.Second   // the messages of one period are evaluated together
	periodTimeout    = 3 * periodDuration // a period is discarded if no message has ended it this long after its start
	minLateBytes     = 64 << 10           // a period with fewer bytes of late messages does not count as late
	maxQueueFillTime = time.Hour          // a slower rise in age is taken for a clock's drift, which takes days
	quarters         = 4                  // ages are counted by quarters of the window
)

// lateness detects whether most messages from peers reach the node too late, that is, older than the archive's window.
type lateness struct {
	window time.Duration
	logger *slog.Logger

	mu           sync.Mutex
	periodStart  time.Time
	countsByAge  [quarters + 1]int // the period's messages by quarter of the window; the last element counts late ones
	lateBytes    int               // total size of the period's late messages
	seenQuarters [quarters]bool    // the quarters that have had a message in or after the last fresh period
	lastFreshAt  time.Time         // end of the last fresh period: one with most messages in the first quarter
	delay        time.Duration     // age of the last period's last message, at least window; 0 unless messages are late
}

// observe records the age and size of a message from a peer. The first message after periodDuration ends the period.
func (l *lateness) observe(age time.Duration, size int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if l.periodStart.IsZero() {
		l.periodStart, l.lastFreshAt = now, now
	}
	if now.Sub(l.periodStart) > periodTimeout {
		l.startPeriod(now)
		l.clearDelay()
	}
	quarter := quarters
	if age <= l.window {
		quarter = min(int(quarters*max(age, 0).Seconds()/l.window.Seconds()), quarters-1)
		l.seenQuarters[quarter] = true
	} else {
		l.lateBytes += size
	}
	l.countsByAge[quarter]++
	if now.Sub(l.periodStart) >= periodDuration {
		l.evaluatePeriod(now, age)
		l.startPeriod(now)
	}
}

func (l *lateness) startPeriod(now time.Time) {
	l.periodStart = now
	l.countsByAge = [quarters + 1]int{}
	l.lateBytes = 0
}

// clearDelay records that messages are not late.
func (l *lateness) clearDelay() {
	if l.delay > 0 {
		l.logger.Info("messages no longer arrive too late")
	}
	l.delay = 0
}

// evaluatePeriod decides from the current period whether messages arrive too late, and sets l.delay accordingly.
// lastAge is the age of the period's last message.
func (l *lateness) evaluatePeriod(now time.Time, lastAge time.Duration) {
	total := 0
	for _, n := range l.countsByAge {
		total += n
	}
	if 2*l.countsByAge[0] > total {
		l.lastFreshAt = now
		for i := range l.seenQuarters {
			l.seenQuarters[i] = l.countsByAge[i] > 0
		}
	}
	roseGradually := l.seenQuarters[1] && l.seenQuarters[2] && l.seenQuarters[3] &&
		now.Sub(l.lastFreshAt) < maxQueueFillTime
	wasLate := l.delay > 0
	if 2*l.countsByAge[quarters] <= total || l.lateBytes < minLateBytes || !roseGradually && !wasLate {
		l.clearDelay()
		return
	}
	l.delay = max(lastAge, l.window)
	if !wasLate {
		l.logger.Error("messages arrive too late for the archive", "delay", l.delay.Round(time.Second),
			"window", l.window, "late", l.countsByAge[quarters], "messages", total)
	}
}

// Late returns how old messages are on arrival if they arrive too late for the archive, and otherwise 0.
// The node is not ready while the result is positive.
func (w *Watch) Late() time.Duration {
	l := &w.lateness
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.periodStart) > periodTimeout { // messages have stopped arriving
		return 0
	}
	return l.delay
}

func (w *Watch) checkNotLate() error {
	if late := w.Late(); late > 0 {
		return fmt.Errorf("node: not ready: messages arrive %v late, and the archive refuses them as outside --archive-window %v: the node or its links are too slow for the traffic",
			late.Round(time.Second), w.window)
	}
	return nil
}
