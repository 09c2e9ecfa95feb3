package check

import (
	"context"
	"time"

	"github.com/msgpath/msgpath/internal/evidence/event"
	"github.com/msgpath/msgpath/internal/evidence/rule"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

// repeat traces a benchmark again, so that diff can tell a change from a race. The sides take turns, because
// a cached trace may be from a time when the machine was less busy. Against a lock, only the working tree runs.
func (e *experiment) repeat(ctx context.Context, t trial) (trial, error) {
	e.progress("%s differs: tracing it %d more times", t.Benchmark, rule.RunsPerSide-1)
	started := time.Now()
	mayReplaceFailed := func(round int) bool { return t.isFlaky && round <= maxRetries && time.Since(started) < e.limit }
	for round := 1; round < rule.RunsPerSide || mayReplaceFailed(round); round++ {
		if e.lock == nil && len(t.before.traces) < rule.RunsPerSide {
			again, err := e.baseAgain(ctx, t.baseline, t.limit)
			if err != nil {
				return t, err
			}
			if again.isWorseThan(t.before) { // the base has passed before, and the change is not at fault
				t.repeatFailed = true
			} else {
				t.before = t.before.with(again)
			}
		}
		if len(t.after.traces) >= rule.RunsPerSide {
			continue
		}
		again, err := e.again(ctx, workingTree, t.after, t.limit)
		switch {
		case err != nil:
			return t, err
		case !again.isWorseThan(t.after):
			t.after = t.after.with(again)
		case !t.isFlaky:
			// The first failure is settled like one in the first run.
			failed := t
			failed.after = again
			settled, err := e.retry(ctx, failed)
			if err != nil || settled.after.isWorseThan(t.after) {
				return settled, err
			}
			settled.after = t.after.with(settled.after)
			t = settled
		}
	}
	return t, nil
}

// differs reports whether the verdict would name a change, even one that decides nothing, or allocations have
// moved between lines: a line that allocates less by chance can hide a new one.
func (o Options) differs(before, after verdict.Record) bool {
	// The runs of two benchmarks with one name would be taken for each other's repeats.
	hasTwins := len(after.Runs) > len(after.Series())
	if len(before.Runs) == 0 || len(after.Runs) == 0 || hasTwins {
		return false
	}
	if r := diff.Review(before, after, o.diffOptions()); len(r.Causes)+len(r.Rises)+len(r.Falls) > 0 {
		return true
	}
	type line struct{ benchmark, function, text string } // the text * is for the whole function
	rises := make(map[line]float64)
	for sign, r := range map[float64]verdict.Record{-1: before, +1: after} {
		for _, f := range r.Facts {
			if event.Of(f.Event) == event.Alloc {
				rises[line{f.Path, f.Site, "*"}] += sign * f.Steady
			}
		}
		for _, chain := range r.Chains {
			if event.Of(chain.Event) == event.Alloc && len(before.Chains) > 0 { // a lock has only functions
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

// highestOfRepeats returns one run of each repeated series, with the highest figures of each call site. Later runs
// of the same code then rarely all exceed it. Two runs are two benchmarks of one name, and stay.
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
