package check

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/internal/evidence/outcome"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

// againstBase traces both sides and compares them, and then says what the benchmarks did not cover.
func (c *check) againstBase(ctx context.Context, base *base) error {
	was, is, err := c.measure(ctx, base)
	if err != nil {
		return err
	}
	before, err := was.validRecord()
	if err != nil {
		return err
	}
	after, err := is.record()
	if err != nil {
		return err
	}
	existing := evidence.Match(before, after)
	keepSizes(base.tree, c.head, existing, &after)
	var timed [2]verdict.Record
	if c.Times {
		if timed, err = c.timeExisting(ctx, base, existing, after); err != nil {
			return err
		}
	}
	c.reportNestedModules(base)
	c.reportOtherFiles(base)
	if !slices.ContainsFunc(is, func(m measurement) bool { return m.failure != nil }) {
		if err := c.reportCoverage(ctx, base, is); err != nil {
			return err
		}
	}

	problems, err := c.confirmRepairs(ctx, base, was, is)
	if err != nil {
		return err
	}

	// Last, because it changes the base's files.
	added := only(after, func(run verdict.Run) bool {
		return !existing.Before.Has(run.Series) && !base.has(benchmarkOf(run))
	})
	adopted, err := c.measureAdded(ctx, base, added, is)
	if err != nil {
		return err
	}
	if before, err = append(was, adopted...).validRecord(); err != nil {
		return err
	}
	after.Runs = append(after.Runs, is.invalidRuns(before)...)
	if err := c.judgeChange(base, before, after, added); err != nil {
		return err
	}
	if len(problems) > 0 {
		*c.outcome.Result = diff.Join(*c.outcome.Result, diff.Result{Problems: problems})
	}
	if len(timed[0].Runs)+len(timed[1].Runs) > 0 {
		times := diff.Compare(timed[0], timed[1], diff.Options{})
		times.Notes = nil // after a failure, they would list the series that were not timed
		*c.outcome.Result = diff.Join(*c.outcome.Result, times)
	}
	return nil
}

// timeExisting times the benchmarks that both sides have.
func (c *check) timeExisting(ctx context.Context, base *base, existing evidence.Comparison, after verdict.Record) ([2]verdict.Record, error) {
	all := withoutRepeats(after)
	both := only(all, func(run verdict.Run) bool {
		return !isInvalid(run) && existing.Before.Has(run.Series) && base.has(benchmarkOf(run))
	})
	if len(both.Runs) < len(all.Runs) {
		c.note("only benchmarks that the base has in the same package are timed: %d of %d", len(both.Runs), len(all.Runs))
	}
	return c.time(ctx, [2]*tree{base.tree, c.head}, both.Runs)
}

// judgeChange updates the lock if that is wanted, and compares the sides. added are the runs of new benchmarks.
func (c *check) judgeChange(base *base, before, after, added verdict.Record) error {
	old, _ := readLock(base.copyOf(filepath.Join(c.root(), lockFile))) // if it is damaged, the change has replaced all rows
	matched := evidence.Match(before, after)
	gone := goneRuns(matched)
	if err := c.update(before, after, revision{old: old, base: base.commit[:12], gone: gone}); err != nil {
		return err
	}
	removed := slices.DeleteFunc(gone, func(run verdict.Run) bool { return !c.lock.recordsRemoval(run, old) })
	before = c.withoutRemoved(before, removed)

	// What the base cannot run is not the fault of the change, which may be its repair.
	var uncompared []string
	for _, run := range after.Runs {
		if run.Number == 1 && !isInvalid(run) && !matched.Before.Has(run.Series) {
			uncompared = append(uncompared, fullName(run))
		}
	}
	if len(uncompared) > 0 {
		c.caveat("the base cannot run these benchmarks, so they were not compared: %s", some(uncompared))
	} else if len(before.Runs) == 0 && len(removed) > 0 {
		c.caveat("no benchmark is left")
	}
	if len(before.Runs) == 0 && len(uncompared)+len(removed) > 0 && evidence.Require(after) == nil {
		c.outcome.Result = &diff.Result{}
		return nil
	}
	if len(before.Runs) > 0 {
		after = only(after, func(run verdict.Run) bool { return isInvalid(run) || matched.Before.Has(run.Series) })
	}
	// A new benchmark that the lock has may be a renamed one, so only the lock can accept its rise.
	recorded := evidence.Match(c.lock.Record, added).Before
	added = only(added, func(run verdict.Run) bool { return !recorded.Has(run.Series) })
	c.judge(before, after,
		diff.Acceptance{Counts: c.lock.acceptedSince(old), Reason: "this change records it in " + lockFile},
		diff.Acceptance{Counts: added, Reason: "the benchmark is new"})
	return nil
}

// goneRuns returns the first run of each series that only the baseline has.
func goneRuns(c evidence.Comparison) (gone []verdict.Run) {
	for _, gap := range c.Gaps {
		if gap.Kind == outcome.MissingRows && !c.After.Has(gap.Series) {
			gone = append(gone, c.Before.Of(gap.Series).Runs[0])
		}
	}
	return gone
}

// withoutRemoved returns a baseline without the series whose removal the lock records.
func (c *check) withoutRemoved(before verdict.Record, removed []verdict.Run) verdict.Record {
	for _, run := range removed {
		c.noteAbout("removed or renamed, as this change records in "+lockFile, fullName(run))
	}
	return only(before, func(run verdict.Run) bool {
		return !slices.ContainsFunc(removed, func(r verdict.Run) bool { return r.Package == run.Package && r.Path == run.Path })
	})
}

// againstLock traces the working tree and compares it with the lock.
func (c *check) againstLock(ctx context.Context, why noBase) error {
	whole := c.head.dir == c.root() && slices.Contains(c.Packages, everything)
	before := only(c.lock.Record, func(run verdict.Run) bool {
		// A lock of an earlier release names no packages.
		named := func(b benchmark) bool { return b.function == benchmarkOf(run).function }
		listed := c.head.packages[run.Package] != nil || run.Package == "" && slices.ContainsFunc(c.head.benchmarks, named)
		return isBenchmark(run) && c.bench.selects(fullName(run)) && (whole || listed)
	})
	switch {
	case len(before.Runs) > 0:
		c.logf("comparing with %s, because %s", c.outcome.LockFile, why)
		c.caveat("compared with %s, and with no commit", lockFile)
	case len(c.head.benchmarks) == 0:
		c.noBenchmark()
		return nil
	case !c.Update:
		c.nothing(fmt.Sprintf("%s, and %s has none of these benchmarks: record them with %s --update", why, lockFile, c.Name))
		return nil
	}
	_, is, err := c.measure(ctx, nil)
	if err != nil {
		return err
	}
	after, err := is.record()
	if err != nil {
		return err
	}
	after.Runs = append(after.Runs, is.invalidRuns(before)...)
	gone := goneRuns(evidence.Match(before, after))
	if err := c.update(verdict.Record{}, after, revision{gone: gone}); err != nil {
		return err
	}
	if c.outcome.Lock == nil {
		c.judge(before, after)
	} else if before = c.withoutRemoved(before, gone); len(before.Runs) > 0 {
		c.judge(before, after, diff.Acceptance{Counts: after, Reason: "it is now recorded in " + lockFile})
	}
	return nil
}

// update records the runs of the working tree in the lock, if that is wanted and all are valid.
func (c *check) update(before, after verdict.Record, r revision) (err error) {
	if !c.Update || len(after.Runs)+len(r.gone) == 0 || evidence.Require(after) != nil {
		return nil
	}
	r.rose = make(map[verdict.Series]bool)
	for _, cause := range diff.Review(before, after, c.diffOptions()).Causes {
		for _, place := range cause.Places {
			r.rose[place.Series] = r.rose[place.Series] || !cause.Better
		}
	}
	if c.outcome.Lock, err = c.lock.updated(withoutRepeats(after), r); err == nil {
		c.lock, err = parseLock(c.outcome.Lock)
	}
	if err != nil {
		return fmt.Errorf("--update: %s: %w", c.outcome.LockFile, err)
	}
	return nil
}

func (c *check) diffOptions() diff.Options {
	return diff.Options{StrictAllocs: c.Settings.StrictAllocs()}
}

func (c *check) judge(before, after verdict.Record, accepted ...diff.Acceptance) {
	if len(before.Runs)+len(after.Runs) == 0 {
		c.noBenchmark()
		return
	}
	result := diff.Review(before, after, c.diffOptions(), accepted...)
	c.outcome.Result = &result
	if slices.ContainsFunc(result.Causes, func(c diff.Cause) bool { return !c.Better }) {
		c.note("to accept an intended rise, run %s --update and commit %s", c.Name, lockFile)
	}
	if slices.ContainsFunc(result.Problems, func(p diff.Problem) bool { return outcome.Problem(p.Kind) == outcome.MissingRows }) {
		c.note("to record a removed or renamed benchmark, run %s --update and commit %s", c.Name, lockFile)
	}
}

func (c *check) noBenchmark() {
	sentence := "no benchmark ran in " + strings.Join(c.Packages, " ")
	if c.Bench != "" {
		sentence += " that matches --bench " + c.Bench
	}
	if dirs := slices.DeleteFunc(c.head.nestedModules(), func(dir string) bool { return !hasBenchmarks(dir) }); len(dirs) > 0 {
		sentence += "; a nested module has benchmarks, so run " + c.Name + " there: " + c.namesOf(dirs)
	} else {
		c.outcome.Advice = exampleBenchmark
	}
	c.nothing(sentence)
}

// nothing ends a check that has nothing to give to diff.
func (c *check) nothing(why string) {
	problem := problemOf(outcome.NothingCompared, why)
	c.outcome.Result = new(diff.Join(diff.Result{Problems: []diff.Problem{problem}}))
}

func problemOf(kind outcome.Problem, sentence string) diff.Problem {
	return diff.Problem{Exit: kind.Outcome(), Kind: string(kind), Sentence: sentence}
}
