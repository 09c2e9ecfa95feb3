package relay

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/msgpath/msgpath/message"
)

// failureTimeout is how long a stage that returns only errors may delay the relay's shutdown. It is several times
// hungStageTimeout, so that a slow stage survives a few bad messages.
const failureTimeout = 20 * time.Second

var errGivenUp = errors.New("stage skipped: it kept failing while the relay was stopping")

// giveUpOnFailing wraps stages. Once stopping returns true, a stage that has spent failureTimeout on consecutive errors
// is not called again. Otherwise a stage whose service is down would time out on each queued message.
func giveUpOnFailing(stages []Stage, stopping func() bool) []Stage {
	return wrapEach(stages, func(stage Stage) Stage {
		var failures failureStreak
		return func(ctx context.Context, env *message.Envelope) error {
			if !stopping() {
				return stage(ctx, env)
			}
			if failures.duration() >= failureTimeout {
				return errGivenUp
			}
			began := time.Now()
			err := stage(ctx, env)
			failures.record(began, err)
			return err
		}
	})
}

// A failureStreak measures the time spent in calls of a stage since its last successful call.
type failureStreak struct {
	mu          sync.Mutex
	spent       time.Duration
	lastCallEnd time.Time // the topics' handlers call the stage concurrently, and overlapping time counts once
}

func (f *failureStreak) duration() time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.spent
}

// record adds a call that has just ended to the streak, or ends the streak if the call succeeded.
func (f *failureStreak) record(began time.Time, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.spent += min(time.Since(began), time.Since(f.lastCallEnd))
	f.lastCallEnd = time.Now()
	// ErrNotJoined and ErrClosed are not failures: a working stage gets them from Publish and Join while the relay
	// stops, and may return them.
	if err == nil || errors.Is(err, ErrNotJoined) || errors.Is(err, ErrClosed) {
		f.spent = 0
	}
}
