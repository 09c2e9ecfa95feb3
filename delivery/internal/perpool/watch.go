package perpool

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/internal/handling"
	"github.com/msgpath/msgpath/internal/lifecycle"
)

const (
	// checkInterval is the time between two checks of a pool that moves. A faster transaction costs only a timer.
	checkInterval = 250 * time.Millisecond

	// askAfter is how long the pool must stay full before the database is asked about locks, and again between
	// two questions. It equals PostgreSQL's default deadlock_timeout.
	askAfter = time.Second

	// answerTime is how long the database has to answer. The first question ends before stallAfter.
	answerTime = 3 * time.Second

	// warnAfter is how long the pool must stay full for a warning if the database cannot be asked.
	warnAfter = askAfter + answerTime

	// stallAfter is how long the pool must stand still for a warning, and for a rollback if the database cannot be
	// asked. It is half of SQLite's busy timeout, so the writers that wait for the handler do not fail.
	stallAfter = 5 * time.Second

	// mostAssumptions is how often the same handlers are rolled back for waiters that are only assumed. Without
	// a bound, a slow handler beside a full and idle pool would never complete.
	mostAssumptions = 3
)

// ErrFull is wrapped by the cause with which a Watch rolls a transaction back.
var ErrFull = fmt.Errorf("%w: the pool of connections stays full", delivery.ErrGaveWay)

// Watch breaks a lock cycle that the database cannot see: a handler waits for a connection, while the
// application's writers hold all the others and wait for that handler's locks.
//
// If the database can be asked, a transaction of handlers is rolled back when the pool has stayed full for askAfter,
// the transaction has been idle for as long, and others wait for its locks. The pool need not stand still: writers
// with deadlines keep it moving. That time doubles with each rollback, so a handler that is only slow completes.
//
// Otherwise waiters are assumed once the full pool has returned no connection for stallAfter. Any other stall ends
// at Options.Timeout.
type Watch struct {
	Pool Pool
	// Blocks reports whether others wait for a lock of t, which has run no statement for the time idle. If it is
	// nil or fails, the database cannot be asked.
	Blocks func(ctx context.Context, t handling.Transaction, idle time.Duration) (bool, error)
}

// Start watches the pool until stop is called, if ctx is that of a transaction of handlers.
func (w Watch) Start(ctx context.Context) (stop func()) {
	t, ok := handling.Of(ctx)
	if !ok {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	timer := time.AfterFunc(checkInterval, func() {
		for ctx.Err() == nil {
			w.check(ctx, t)
			_ = lifecycle.Sleep(ctx, checkInterval)
		}
	})
	return func() {
		timer.Stop()
		cancel()
	}
}

// A shortage is a time in which the pool stays full while a transaction runs.
type shortage struct {
	Watch
	t          handling.Transaction
	began      time.Time
	warned     sync.Once
	unanswered atomic.Pointer[error] // why the latest question has failed, or nil
}

// check applies the rules to t for as long as the pool stays full.
func (w Watch) check(ctx context.Context, t handling.Transaction) {
	s := &shortage{Watch: w, t: t, began: time.Now()}
	full, over := context.WithCancel(ctx)
	var asking sync.WaitGroup
	asking.Go(func() { s.askForWaiters(full) })
	s.awaitEnd(ctx)
	over()
	asking.Wait()
}

// askForWaiters applies the rule for a database that can be asked, until ctx ends.
func (s *shortage) askForWaiters(ctx context.Context) {
	patience := askAfter << s.t.Repeats
	asked := s.began
	for lifecycle.Sleep(ctx, checkInterval) == nil {
		// Handlers that have queued for the locks of a broken cycle close it again, one after another. If each had to
		// be idle first, the application's writers would wait for the sum of these times.
		idle := patience
		if time.Since(s.began) >= patience && s.t.FollowsCycle() {
			idle = 0
		} else if time.Since(asked) < askAfter {
			continue
		}
		asked = time.Now()
		blocks, err := s.ask(ctx, idle)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			s.unanswered.Store(&err)
			if time.Since(s.began) >= warnAfter {
				s.warn()
			}
			continue
		}
		s.unanswered.Store(nil)
		if blocks && time.Since(s.began) >= patience {
			s.t.RollBack(fmt.Errorf("%w, and other transactions wait for the handler's locks", ErrFull))
			return
		}
	}
}

// awaitEnd returns when the pool is no longer full, or ctx ends. Meanwhile it applies the rule for a standstill.
func (s *shortage) awaitEnd(ctx context.Context) {
	for {
		stalled := s.standsStill(ctx)
		if !stalled && !s.Pool.Full() {
			return
		}
		if stalled {
			s.warn()
		}
		if err := s.unanswered.Load(); stalled && err != nil && s.t.Repeats < mostAssumptions {
			s.t.RollBack(fmt.Errorf("%w, and %w: %w", ErrFull, handling.ErrUnconfirmed, *err))
			return
		}
		if lifecycle.Sleep(ctx, checkInterval) != nil {
			return
		}
	}
}

// standsStill waits for the pool to move, and reports whether it has not done so within stallAfter.
func (s *shortage) standsStill(ctx context.Context) bool {
	limited, cancel := context.WithTimeout(ctx, stallAfter)
	defer cancel()
	s.Pool.AwaitConnection(limited)
	return limited.Err() != nil && ctx.Err() == nil
}

func (s *shortage) warn() {
	s.warned.Do(func() { s.t.Stalled(s.Pool.Size(), time.Since(s.began).Round(time.Second)) })
}

// ask reports whether others in the pool wait for a lock of the transaction, which has been idle for a time.
func (s *shortage) ask(ctx context.Context, idle time.Duration) (bool, error) {
	if s.Pool.Size() == 1 { // the handler has the only connection
		return false, nil
	}
	if s.Blocks == nil {
		return false, errors.New("the database cannot tell")
	}
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	return s.Blocks(ctx, s.t, idle)
}
