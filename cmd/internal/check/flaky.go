package check

import (
	"context"
	"slices"
	"time"
)

// maxRetries is how often each side of a benchmark that may be flaky runs again. It finds a failure
// of every fifth run 99 times in 100.
const maxRetries = 20

// retryFlaky compares the passing runs of a benchmark that fails in only some runs of the working tree, and
// in some of the base too. A single failure that the base never shows is still blamed on the change.
//
// Once an earlier benchmark has settled the verdict, nothing is retried, because a change can break hundreds.
func (s *session) retryFlaky(ctx context.Context, t *trial, earlier []trial) error {
	hasRun := t.after.iterations > 0 && !t.after.failure.is(doesNotBuild)
	if s.change == nil || t.isNew || !hasRun || !t.isNewlyBroken() || slices.ContainsFunc(earlier, trial.isNewlyBroken) {
		return nil
	}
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
