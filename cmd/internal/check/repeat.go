package check

import (
	"context"

	"github.com/msgpath/msgpath/internal/evidence/event"
	"github.com/msgpath/msgpath/internal/evidence/rule"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

// repeatIfDifferent traces a benchmark again if its first trace differs from the baseline, so that
// diff can tell a change from a race. The sides take turns, because a cached trace may be from a
// time when the machine was less busy. If base is nil, the lock is the baseline.
func (c *check) repeatIfDifferent(ctx context.Context, base *base, before, after *measurement) (err error) {
	was := only(c.lock.Record, func(run verdict.Run) bool {
		b := benchmarkOf(run)
		return b == after.benchmark || b == benchmark{function: after.function} // an earlier release named no packages
	})
	if base != nil {
		if was, err = (side{*before}).validRecord(); err != nil {
			return err
		}
	}
	is, err := side{*after}.record()
	if twins := len(is.Runs) > len(is.Series()); err != nil || twins || !c.differs(was, is) {
		return err // the runs of two benchmarks with one name would be taken for each other's repeats
	}
	c.progress("%s differs: tracing it %d more times", after.benchmark, rule.RunsPerSide-1)
	for range rule.RunsPerSide - 1 {
		if base != nil {
			if again, err := c.repeat(ctx, base.tree, before); err != nil {
				return err
			} else if again.failure != nil { // the base has passed before, and the change is not at fault
				c.note("%s failed in a further run of the base, which is left out", before.benchmark)
			}
		}
		if again, err := c.repeat(ctx, c.head, after); err != nil || again.failure != nil {
			*after = again
			return err
		}
	}
	return nil
}

// repeat measures again, and adds the trace to m.
func (c *check) repeat(ctx context.Context, t *tree, m *measurement) (again measurement, err error) {
	again, err = t.measure(ctx, m.benchmark, m.selected, m.iterations)
	if c.logFailure(t, m.benchmark, again.failure); again.trace != nil {
		m.repeats = append(m.repeats, again.trace)
	}
	return again, err
}

// differs reports whether the verdict would name a change, even one that decides nothing, or allocations have
// moved between lines: a line that allocates less by chance can hide a new one.
func (c *check) differs(before, after verdict.Record) bool {
	if len(before.Runs) == 0 || len(after.Runs) == 0 {
		return false
	}
	if r := diff.Review(before, after, c.diffOptions()); len(r.Causes)+len(r.Rises)+len(r.Falls) > 0 {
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

// withoutRepeats returns the first run of each series. Two runs are two benchmarks of one name, and stay.
func withoutRepeats(r verdict.Record) verdict.Record {
	index := r.Index()
	return r.Only(func(s verdict.Series, number int) bool { return number == 1 || !rule.AreRepeats(len(index.Of(s).Runs)) })
}
