package check

import (
	"context"
	"slices"
	"time"
)

// maxRetries is how often each side runs again to show that a benchmark is flaky. It finds a failure
// of every fifth run 99 times in 100.
const maxRetries = 20

// excuseFlaky treats a benchmark as broken on both sides if it fails in only some runs of the working tree,
// and in some of the base too. A single failure that the base never shows is still that of the change.
//
// Once an earlier benchmark has settled the verdict, nothing is retried, because a change can break hundreds.
func (s *session) excuseFlaky(ctx context.Context, t *trial, earlier []trial) error {
	hasRun := t.after.iterations > 0 && !t.after.failure.is(doesNotBuild)
	if s.change == nil || t.isNew || !hasRun || !t.isNewlyBroken() || slices.ContainsFunc(earlier, trial.isNewlyBroken) {
		return nil
	}
	s.log.progress("%s failed: trying whether it is flaky on the base too", t.Benchmark)
	passes, err := s.head.ever(ctx, *t, func(m measurement) bool { return m.works() && !m.isWorseThan(t.own) })
	if err != nil || !passes {
		return err
	}
	fails, err := s.base.ever(ctx, *t, func(m measurement) bool { return m.isWorseThan(t.own) })
	if fails {
		flaky := measurement{failure: &failure{kind: failsSometimes}}
		if t.after.failure != nil {
			flaky.failure.output = t.after.failure.output
		}
		t.before, t.after, t.own = flaky, flaky, flaky
		t.repeatFailed = false
	}
	return err
}

// ever reports whether some further run of a benchmark has an outcome. It starts none after the time limit.
func (s *side) ever(ctx context.Context, t trial, isWanted func(measurement) bool) (bool, error) {
	started := time.Now()
	for i := 0; i < maxRetries && time.Since(started) < s.Limit; i++ {
		again, err := s.sample(ctx, t.Package, t.after.names, t.after.iterations, 0)
		if err != nil || isWanted(again.measurement) {
			return err == nil, err
		}
	}
	return false, nil
}
