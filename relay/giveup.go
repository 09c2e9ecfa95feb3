package relay

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/msgpath/msgpath/message"
)

// failureTime is how long a stage may hold up a stop with nothing but errors. It is several times stageTime, so that
// a slow stage survives a few bad messages.
const failureTime = 20 * time.Second

var errGivenUp = errors.New("a stage was given up, because it has only failed while the relay was stopping")

// giveUpOnFailing wraps stages. Once stopping returns true, one that has spent failureTime on errors in a row is not
// called again. Otherwise a stage whose service is down would time out on each queued message.
func giveUpOnFailing(stages []Stage, stopping func() bool) []Stage {
	return wrapEach(stages, func(stage Stage) Stage {
		var failures failureStreak
		return func(ctx context.Context, env *message.Envelope) error {
			if !stopping() {
				return stage(ctx, env)
			}
			if failures.length() >= failureTime {
				return errGivenUp
			}
			began := time.Now()
			err := stage(ctx, env)
			failures.note(began, err)
			return err
		}
	})
}

// A failureStreak measures the time that a stage has spent since its last success.
type failureStreak struct {
	mu    sync.Mutex
	spent time.Duration
	until time.Time // the end of the last call; the topics' handlers call at once, and such time counts once
}

func (f *failureStreak) length() time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.spent
}

// note takes the result of a call that has just ended.
func (f *failureStreak) note(began time.Time, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.spent += min(time.Since(began), time.Since(f.until))
	f.until = time.Now()
	// Publish and Join fail during a stop, also for a stage that has done its work.
	if err == nil || errors.Is(err, ErrNotJoined) || errors.Is(err, ErrClosed) {
		f.spent = 0
	}
}
