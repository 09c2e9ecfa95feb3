package check

import (
	"context"
	"time"

	"github.com/msgpath/msgpath/internal/evidence/event"
	"github.com/msgpath/msgpath/internal/evidence/rule"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

// repeat traces a benchmark again, up to rule.RunsPerSide traces on each side, so that package diff can tell a change
// from a race. The sides take turns, because the base's cached trace may be from a time when the machine was less
// busy. If the lock is the baseline, only the working tree runs.
func (e *experiment) repeat(ctx context.Context, t trial) (trial, error) {
	e.progress("%s differs: tracing it %d more times", t.Benchmark, rule.RunsPerSide-1)
	started := time.Now()
	mayReplaceFailed := func(round int) bool {
		return t.isFlaky && round <= maxRetries && time.Since(started) < e.timeLimit
	}
	for round := 1; round < rule.RunsPerSide || mayReplaceFailed(round); round++ {
		if e.lockedRows == nil && len(t.before.traces) < rule.RunsPerSide {
			again, err := e.rerunBase(ctx, t.baseline, t.repeatTimeLimit)
			if err != nil {
				return t, err
			}
			if again.isMoreBrokenThan(t.before) { // a failure of the base is not the change's fault
				t.baseRepeatFailed = true
			} else {
				t.before = t.before.withRepeat(again)
			}
		}
		if len(t.after.traces) >= rule.RunsPerSide {
			continue
		}
		again, err := e.rerun(ctx, workingTree, t.after, t.repeatTimeLimit)
		switch {
		case err != nil:
			return t, err
		case !again.isMoreBrokenThan(t.after):
			t.after = t.after.withRepeat(again)
		case !t.isFlaky:
			// The first failure among the repeats is handled like a failure in the first run.
			failed := t
			failed.after = again
			settled, err := e.retryNewlyBroken(ctx, failed)
			if err != nil || settled.after.isMoreBrokenThan(t.after) {
				return settled, err
			}
			settled.after = t.after.withRepeat(settled.after)
			t = settled
		}
	}
	return t, nil
}

// differs reports whether the traces differ enough to be repeated. They do if diff.Review finds any rise or fall,
// even one that does not affect the exit code. They also do if allocations have moved between source lines, because a
// line that allocates less by chance can hide a new allocation in another.
func (o Options) differs(before, after verdict.Record) bool {
	// Two benchmarks can have the same name. If they were repeated, their runs would be mistaken for each other's.
	hasDuplicateNames := len(after.Runs) > len(after.Series())
	if len(before.Runs) == 0 || len(after.Runs) == 0 || hasDuplicateNames {
		return false
	}
	if r := diff.Review(before, after, o.diffOptions()); len(r.Causes)+len(r.Rises)+len(r.Falls) > 0 {
		return true
	}
	type line struct{ benchmark, function, text string } // the text "*" stands for the whole function
	rises := make(map[line]float64)
	for sign, r := range map[float64]verdict.Record{-1: before, +1: after} {
		for _, f := range r.Facts {
			if event.Of(f.Event) == event.Alloc {
				rises[line{f.Path, f.Site, "*"}] += sign * f.Steady
			}
		}
		for _, chain := range r.Chains {
			if event.Of(chain.Event) == event.Alloc && len(before.Chains) > 0 { // a lock has no source lines
				rises[line{chain.Path, chain.Site, r.Runs[0].Source.Texts[chain.Line]}] += sign * chain.Steady
			}
		}
	}
	for _, rise := range rises {
		if rule.WorthRepeating(rise) {
			return true
		}
	}
	return false
}

// highestOfRepeats merges the runs of each repeated series into one, with the highest figures of each call site. Later
// runs of the same code then rarely all exceed those figures. A series with only two runs is left as it is, because
// the runs are two benchmarks with the same name.
func highestOfRepeats(r verdict.Record) verdict.Record {
	index := r.Index()
	isKept := func(s verdict.Series, number int) bool { return number == 1 || !rule.AreRepeats(len(index.Of(s).Runs)) }
	first := r.Only(isKept)
	position := make(map[verdict.Place]int)
	for i, f := range first.Facts {
		position[f.Place] = i
	}
	for _, f := range r.Facts {
		if isKept(f.Series, f.Run) {
			continue
		}
		if _, known := position[f.Place]; !known {
			position[f.Place] = len(first.Facts)
			first.Facts = append(first.Facts, verdict.Fact{Place: f.Place, Run: 1})
		}
		high := &first.Facts[position[f.Place]]
		high.Count = max(high.Count, f.Count)
		high.Steady = max(high.Steady, f.Steady)
		high.Bytes = max(high.Bytes, f.Bytes)
		high.SteadyBytes = max(high.SteadyBytes, f.SteadyBytes)
		high.HandWritten = max(high.HandWritten, f.HandWritten)
		high.Delegated = max(high.Delegated, f.Delegated)
	}
	return first
}
