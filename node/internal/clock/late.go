package clock

import (
	"fmt"
	"log/slog"
	"sync"
	"time"
)

// The archive refuses a message whose age (time of arrival minus timestamp) exceeds a duration called the window.
// A message looks old if it has waited in a queue, but also if its publisher's clock is behind. Only the first case
// counts as late. Two signs point to a queue: the old messages add up to many bytes, and the ages rise gradually while
// the queue fills. With a window of 20 s, they pass through 5, 10 and 15 s before they exceed 20 s.
const (
	periodDuration   = 10 * time.Second   // messages are counted for this long, and then the counts are evaluated
	periodTimeout    = 3 * periodDuration // a period still unevaluated after this long is discarded
	minLateBytes     = 64 << 10           // a period with fewer bytes of late messages does not count as late
	maxQueueFillTime = time.Hour          // a slower rise in age is taken for clock drift, which takes days
	numQuarters      = 4                  // ages are counted by quarters of the window
)

// lateness detects whether most messages from peers reach the node too late, that is, older than the archive's window.
type lateness struct {
	window time.Duration
	logger *slog.Logger

	mu          sync.Mutex
	periodStart time.Time
	// countsByAge[i] counts the period's messages whose age is in quarter i of the window. The last element counts
	// those that are older than the window, and lateBytes is their total size.
	countsByAge [numQuarters + 1]int
	lateBytes   int

	// A period is fresh if most of its messages have an age in the first quarter of the window.
	seenQuarters [numQuarters]bool // the quarters that have had a message since the last fresh period began
	lastFreshAt  time.Time         // when the last fresh period ended

	// delay is 0 unless messages are late. Then it is the age of the previous period's last message, or window if that
	// is larger.
	delay time.Duration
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
	quarter := numQuarters
	if age <= l.window {
		quarter = min(int(numQuarters*max(age, 0).Seconds()/l.window.Seconds()), numQuarters-1)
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
	l.countsByAge = [numQuarters + 1]int{}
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
	mostAreTooOld := 2*l.countsByAge[numQuarters] > total
	if !mostAreTooOld || l.lateBytes < minLateBytes || !roseGradually && !wasLate {
		l.clearDelay()
		return
	}
	l.delay = max(lastAge, l.window)
	if !wasLate {
		l.logger.Error("messages arrive too late for the archive", "delay", l.delay.Round(time.Second),
			"window", l.window, "late", l.countsByAge[numQuarters], "messages", total)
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
