package check

import (
	"context"
	"slices"
	"time"
)

// maxRetries is how often each side of a benchmark that may be flaky runs again. It finds a failure
// of every fifth run 99 times in 100.
const maxRetries = 20

// retry finds out whether the change is to blame for a benchmark that it seems to have broken. Once an earlier
// benchmark has settled the verdict, nothing is retried, because a change can break hundreds.
func (s *session) retry(ctx context.Context, t *trial, earlier []trial) error {
	hasRun := t.after.iterations > 0 && !t.after.failure.is(doesNotBuild)
	if s.change == nil || t.isNew || !hasRun || !t.isNewlyBroken() || slices.ContainsFunc(earlier, trial.isNewlyBroken) {
		return nil
	}
	if t.after.failure.is(timedOut) && t.before.works() {
		if err := s.retrySlow(ctx, t); err != nil || !t.isNewlyBroken() {
			return err
		}
	}
	return s.retryFlaky(ctx, t)
}

// retrySlow times the base after the working tree has reached the time limit. If the base needs over half of
// that, the load of the machine decides which run is stopped, so the working tree gets twice the base's time.
func (s *session) retrySlow(ctx context.Context, t *trial) error {
	s.log.progress("%s reached the time limit: timing the base", t.Benchmark)
	base := s.sideBefore(*t)
	if _, err := base.build(ctx, program{pkg: t.Package, traced: true}); ctx.Err() != nil { // not to be timed
		return err
	}
	started := time.Now()
	again, err := base.sample(ctx, t.Package, t.before.names, t.before.iterations, 2*base.Limit)
	limit := (2 * time.Since(started)).Round(time.Second)
	if err != nil || !again.works() || limit <= base.Limit {
		return err
	}
	longer, err := s.head.sample(ctx, t.Package, t.after.names, t.after.iterations, limit)
	if err != nil {
		return err
	}
	t.after, t.limit = longer.measurement, limit
	if s.differs(t.pair()) {
		return s.repeat(ctx, t)
	}
	return nil
}

// retryFlaky compares the passing runs of a benchmark that fails in only some runs of the working tree, and
// in some of the base too. A single failure that the base never shows is still blamed on the change.
func (s *session) retryFlaky(ctx context.Context, t *trial) error {
	s.log.progress("%s failed: trying whether it is flaky on the base too", t.Benchmark)
	passing, err := s.head.findRun(ctx, *t, func(m measurement) bool { return m.works() && !m.isWorseThan(t.own) })
	if passing == nil {
		return err
	}
	failing, err := s.base.findRun(ctx, *t, func(m measurement) bool { return m.isWorseThan(t.own) })
	if failing == nil {
		return err
	}
	t.after, t.isFlaky = *passing, true
	if s.differs(t.pair()) {
		return s.repeat(ctx, t)
	}
	return nil
}

// findRun runs a benchmark until it has some outcome. It returns nil after [maxRetries] runs or the time limit.
func (s *side) findRun(ctx context.Context, t trial, isWanted func(measurement) bool) (*measurement, error) {
	started := time.Now()
	for i := 0; i < maxRetries && time.Since(started) < s.Limit; i++ {
		again, err := s.sample(ctx, t.Package, t.after.names, t.after.iterations, 0)
		if err != nil {
			return nil, err
		}
		if isWanted(again.measurement) {
			return &again.measurement, nil
		}
	}
	return nil, nil
}
