package check

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/msgpath/msgpath/cmd/internal/trace"
	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/internal/gotree"
	"github.com/msgpath/msgpath/verdict"
)

// measurements are the observations of the step measure.
type measurements struct {
	trials []trial

	// anotherWorks says that an unreached benchmark works. That is tried only if none of the trials does.
	anotherWorks bool

	unverified string // why nothing was traced with this release of Go
}

// listIterations is the length of a run that only shows which series a benchmark has.
const listIterations = 2

// measure traces the benchmarks that the change can affect.
func (s *session) measure(ctx context.Context, o opening) (m measurements, err error) {
	if o.noCommit != "" && len(o.baseline.Runs) == 0 && !s.Update {
		return m, nil
	}
	all := slices.Concat(without(o.present, o.unreached), without(o.former, o.present))
	if len(all) == 0 {
		return m, nil
	}
	err = trace.Verify(ctx, trace.Options{Settings: s.Settings, Env: s.head.Env(), Stderr: s.log, Progress: s.log}, s.head.Dir)
	if unverified, ok := errors.AsType[*trace.UnverifiedError](err); ok {
		return measurements{unverified: unverified.Error()}, nil
	} else if err != nil {
		return m, err
	}

	slices.SortStableFunc(all, func(a, b gotree.Benchmark) int { return cmp.Compare(a.Package, b.Package) })
	logged := make(map[*failure]bool) // the benchmarks of a package share the failure of its build
	for i, b := range all {
		s.log.progress("%d of %d: %s", i+1, len(all), b)
		t := trial{Benchmark: b, isNew: !slices.Contains(o.former, b), isRemoved: !slices.Contains(o.present, b)}
		if s.change == nil {
			err = s.tryAgainstLock(ctx, &t, o.baseline)
		} else {
			err = s.try(ctx, &t)
		}
		if err != nil {
			return m, err
		}
		if err := s.retry(ctx, &t, m.trials); err != nil {
			return m, err
		}
		s.logFailure(t, logged)
		m.trials = append(m.trials, t)
	}
	s.logReuse(m.trials)
	if !slices.ContainsFunc(m.trials, func(t trial) bool { return t.after.works() || t.isNewlyBroken() }) {
		m.anotherWorks, err = s.anyWorks(ctx, o.unreached)
	}
	return m, err
}

func without(benchmarks, others []gotree.Benchmark) []gotree.Benchmark {
	return slices.DeleteFunc(slices.Clone(benchmarks), func(b gotree.Benchmark) bool { return slices.Contains(others, b) })
}

func (s *session) tryAgainstLock(ctx context.Context, t *trial, baseline verdict.Record) (err error) {
	if t.after, err = s.head.measure(ctx, t.Benchmark, 0); err != nil {
		return err
	}
	rows := only(baseline, func(run verdict.Run) bool { return isRunOf(t.Benchmark, run) })
	if s.differs(rows, t.after.record()) {
		return s.repeat(ctx, t)
	}
	return nil
}

// try measures a benchmark on both sides.
func (s *session) try(ctx context.Context, t *trial) (err error) {
	if t.isRemoved {
		t.own, err = s.listOwn(ctx, t.Benchmark)
		if s.mayLackDeletedFile(*t) {
			t.own = presumedToWork(t.Benchmark)
		}
		return err
	}
	t.isEdited = s.change.EditsBenchmarks(t.Package) || s.base.pathOf(t.Package) != t.Package
	knowsOwn, err := s.measureBefore(ctx, t)
	if err != nil {
		return err
	}
	iterations := 0
	if t.before.works() {
		iterations = t.before.iterations
	}
	if t.after, err = s.head.measure(ctx, t.Benchmark, iterations); err != nil {
		return err
	}
	if t.before.failure.is(failed) {
		if err := s.measurePassing(ctx, t); err != nil {
			return err
		}
	}
	if s.differs(t.pair()) {
		if err := s.repeat(ctx, t); err != nil {
			return err
		}
	}
	switch {
	case knowsOwn:
	case t.isEdited && !t.after.isBroken():
		t.own, err = s.listOwn(ctx, t.Benchmark)
	default:
		t.own = t.before
	}
	if t.after.isBroken() && s.mayLackDeletedFile(*t) {
		t.own = presumedToWork(t.Benchmark)
	}
	return err
}

// mayLackDeletedFile reports whether the base's own benchmark may have failed for lack of a file that the change
// deletes. The base cannot read that file either, so its failure does not show that it was broken before.
//
// Any deleted file counts if the benchmark is removed, or if its output reports a missing file. Otherwise only
// the package's test data does, or deleting a document would make an old failure new.
func (s *session) mayLackDeletedFile(t trial) bool {
	if !t.own.failure.is(failed) {
		return false
	}
	anyFileCounts := t.isRemoved || strings.Contains(t.own.failure.output, syscall.ENOENT.Error())
	testdata := filepath.Join(s.base.Packages[s.base.pathOf(t.Package)].Dir, "testdata")
	return slices.ContainsFunc(s.change.OtherFiles, func(name string) bool {
		return !s.head.Has(name) && (anyFileCounts || isBelow(name, testdata))
	})
}

// measureBefore runs the working tree's benchmark on the base's code, or failing that the base's own version.
// It reports whether that has settled [trial.own] too.
func (s *session) measureBefore(ctx context.Context, t *trial) (knowsOwn bool, err error) {
	if s.base.Broken != nil || !s.change.EditsTests(t.Package) {
		t.before, err = s.base.measure(ctx, t.Benchmark, 0)
		t.own = t.before
		return true, err
	}
	t.before, err = s.sideBefore(*t).measure(ctx, t.Benchmark, 0)
	if err != nil || t.isNew || t.before.works() && !t.before.isBroken() {
		return t.isNew, err
	}
	t.own, err = s.base.measure(ctx, t.Benchmark, 0)
	if !t.before.works() || t.own.works() && !t.own.isBroken() {
		t.before = t.own
		t.usesOwnTests = true
	}
	return true, err
}

// sideBefore returns the side on which [trial.before] runs.
func (s *session) sideBefore(t trial) *side {
	if t.usesOwnTests || s.base.Broken != nil || !s.change.EditsTests(t.Package) {
		return s.base
	}
	if s.mixed[t.Package] == nil {
		for _, other := range s.mixed { // packages are traced one after another
			other.removePrograms()
		}
		mixed := *s.base
		mixed.Tree = s.base.WithTests(s.head.Tree, t.Package)
		mixed.programs = nil
		mixed.moved = nil
		mixed.newTests = digestOf(s.head.Tree, s.head.Packages[t.Package].TestInputs())
		s.mixed[t.Package] = &mixed
	}
	return s.mixed[t.Package]
}

// listOwn finds out which series the base's own version of a benchmark has.
func (s *session) listOwn(ctx context.Context, b gotree.Benchmark) (measurement, error) {
	if p := s.base.Packages[b.Package]; p != nil && !exists(p.Dir) { // a removed package has no directory to run in
		return presumedToWork(b), nil
	}
	return s.base.measure(ctx, b, listIterations)
}

// presumedToWork stands for a benchmark of the base that cannot be tried.
func presumedToWork(b gotree.Benchmark) measurement {
	series := verdict.Series{Scenario: evidence.ScenarioOf(b.Package), Path: cmp.Or(strings.TrimPrefix(b.Function, "Benchmark"), b.Function)}
	run := verdict.Run{Series: series, Number: 1, Package: b.Package, Traced: true, Unit: verdict.UnitIteration}
	return measurement{traces: []verdict.Record{{Runs: []verdict.Run{run}}}}
}

// measurePassing traces the sub-benchmarks that pass on the base by themselves, if a crash there has kept
// some from running. Otherwise a change that repairs one of them could add any work to the others,
// or break them.
func (s *session) measurePassing(ctx context.Context, t *trial) error {
	valid, invalid := t.before.runs()
	neverRan := slices.DeleteFunc(slices.Concat(t.after.runs()), func(run verdict.Run) bool {
		return hasSeries(valid, run) || hasSeries(invalid, run) || fullName(run) == t.Function
	})
	base := s.sideBefore(*t)
	passing := fullNames(valid)
	for _, name := range fullNames(neverRan) {
		alone, err := base.sample(ctx, t.Package, []string{name}, t.after.iterations, 0)
		if err != nil {
			return err
		}
		if alone.works() && !alone.isBroken() {
			passing = append(passing, name)
		}
	}
	if len(passing) == len(valid) {
		return nil
	}
	together, err := base.sample(ctx, t.Package, passing, t.after.iterations, 0)
	t.before = together.measurement
	return err
}

// anyWorks reports whether one of some benchmarks works in the working tree.
func (s *session) anyWorks(ctx context.Context, benchmarks []gotree.Benchmark) (bool, error) {
	for _, b := range benchmarks {
		s.log.progress("looking for a benchmark that works: %s", b)
		if m, err := s.head.measure(ctx, b, listIterations); err != nil || m.works() {
			return m.works(), err
		}
	}
	return false, nil
}

// logFailure logs the output of a failed benchmark. If both sides failed, it logs only the working tree's.
func (s *session) logFailure(t trial, logged map[*failure]bool) {
	f, where := t.after.failure, s.head.Name
	if f == nil && !t.isNew && !t.isRemoved {
		f, where = t.before.failure, s.base.Name
	}
	if f == nil || logged[f] || f.is(doesNotBuild) && f.output == "" {
		return
	}
	logged[f] = true
	what := t.String()
	if f.is(doesNotBuild) {
		what = t.Package
	}
	s.log.logf("in %s, %s %v\n%s", where, what, f, f.output)
}

func (s *session) logReuse(trials []trial) {
	reused := 0
	for _, t := range trials {
		if t.before.isCached {
			reused++
		}
	}
	if reused > 0 {
		s.log.logf("reused %d of the base's %d traces", reused, len(trials))
	}
}
