package clock

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

func TestLatenessDetection(t *testing.T) {
	const window = 20 * time.Second
	queueDelay := func(at time.Duration) time.Duration { return min(at/4, time.Minute) }
	for name, c := range map[string]struct {
		age  func(at time.Duration) time.Duration // age of the message that arrives at this time
		size int
		span time.Duration
		late bool
	}{
		"a queue fills":          {queueDelay, 10_000, 2 * time.Minute, true},
		"and stays full":         {queueDelay, 10_000, 2 * time.Hour, true},
		"and empties":            {func(at time.Duration) time.Duration { return min(at, 3*time.Minute-at) / 2 }, 10_000, 3 * time.Minute, false},
		"too little for a queue": {queueDelay, 100, 2 * time.Minute, false},
		"a clock is behind":      {func(time.Duration) time.Duration { return time.Minute }, 10_000, 2 * time.Minute, false},
		"a clock is set back":    {func(at time.Duration) time.Duration { return at.Truncate(time.Minute) }, 10_000, 2 * time.Minute, false},
		"a clock drifts":         {func(at time.Duration) time.Duration { return at / 1000 }, 10_000, 7 * time.Hour, false},
		"a third is from a queue": {
			func(at time.Duration) time.Duration { return queueDelay(at) * (at / time.Second % 3 / 2) },
			100_000, 3 * time.Minute, false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := New(window, slog.New(slog.DiscardHandler))
				for began := time.Now(); time.Since(began) < c.span; time.Sleep(time.Second) {
					w.lateness.observe(c.age(time.Since(began)), c.size)
				}
				if err := w.Ready(); (err != nil) != c.late {
					t.Errorf("ready: %v", err)
				}
				time.Sleep(time.Minute)
				if w.Ready() != nil {
					t.Error("not ready after a minute without messages")
				}
				w.lateness.observe(0, c.size)
				if w.Ready() != nil {
					t.Error("not ready after the next message, which is in time")
				}
			})
		})
	}
}
