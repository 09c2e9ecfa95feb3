package check

import (
	"context"
	"time"

	"github.com/msgpath/msgpath/internal/judge/event"
	"github.com/msgpath/msgpath/internal/judge/rule"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

// repeat traces a benchmark again, up to rule.RunsPerSide traces each of the working tree and the base commit, so that
// package diff can tell a real change from counts that vary with scheduling. The two take turns, so that both run under
// the same load: the base's first trace may come from the cache, and from a time when the machine was less busy. If
// msgpath.lock is the baseline, only the working tree runs.
func (e *experiment) repeat(ctx context.Context, t trial) (trial, error) {
	e.progress("%s differs: tracing it %d more times", t.Benchmark, rule.RunsPerSide-1)
	started := time.Now()
	// A flaky benchmark gets extra rounds, to make up for its failed runs.
	mayRunExtraRound := func(round int) bool {
		return t.isFlaky && round <= maxRetries && time.Since(started) < e.timeLimit
	}
	for round := 1; round < rule.RunsPerSide || mayRunExtraRound(round); round++ {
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
			withFailure := t
			withFailure.after = again
			retried, err := e.retryNewlyBroken(ctx, withFailure)
			if err != nil || retried.after.isMoreBrokenThan(t.after) {
				return retried, err
			}
			retried.after = t.after.withRepeat(retried.after)
			t = retried
		}
	}
	return t, nil
}

// differs reports whether the traces differ enough to be repeated. They do if diff.Review finds any rise or fall,
// even one that does not affect the exit code. They also do if one function or source line allocates more or less
// although the total is unchanged: a line that allocates less by chance can hide a new allocation in another line.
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
	steadyChanges := make(map[line]float64)
	for sign, r := range map[float64]verdict.Record{-1: before, +1: after} {
		for _, f := range r.Facts {
			if event.Of(f.Event) == event.Alloc {
				steadyChanges[line{f.Path, f.Site, "*"}] += sign * f.Steady
			}
		}
		for _, chain := range r.Chains {
			if event.Of(chain.Event) == event.Alloc && len(before.Chains) > 0 { // msgpath.lock has no source lines
				steadyChanges[line{chain.Path, chain.Site, r.Runs[0].Source.Texts[chain.Line]}] += sign * chain.Steady
			}
		}
	}
	for _, steadyChange := range steadyChanges {
		if rule.WorthRepeating(steadyChange) {
			return true
		}
	}
	return false
}

// highestOfRepeats merges the runs of each repeated series into one run, which has the highest figures of each call
// site. --update records these figures, so that later runs of the same code rarely all exceed them. A series with only
// two runs is left as it is, because those are not repeats but two benchmarks with the same name.
func highestOfRepeats(r verdict.Record) verdict.Record {
	index := r.Index()
	isKept := func(s verdict.Series, number int) bool { return number == 1 || !rule.AreRepeats(len(index.Of(s).Runs)) }
	merged := r.Only(isKept)
	position := make(map[verdict.Place]int)
	for i, f := range merged.Facts {
		position[f.Place] = i
	}
	for _, f := range r.Facts {
		if isKept(f.Series, f.Run) {
			continue
		}
		if _, known := position[f.Place]; !known {
			position[f.Place] = len(merged.Facts)
			merged.Facts = append(merged.Facts, verdict.Fact{Place: f.Place, Run: 1})
		}
		high := &merged.Facts[position[f.Place]]
		high.Count = max(high.Count, f.Count)
		high.Steady = max(high.Steady, f.Steady)
		high.Bytes = max(high.Bytes, f.Bytes)
		high.SteadyBytes = max(high.SteadyBytes, f.SteadyBytes)
		high.HandWritten = max(high.HandWritten, f.HandWritten)
		high.Delegated = max(high.Delegated, f.Delegated)
	}
	return merged
}
