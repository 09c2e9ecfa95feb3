package diff

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/verdict"
)

// tracedRun is the work of one run for one event.
type tracedRun struct {
	evidence.Work
	facts []verdict.Fact
}

func tracedRuns(x *verdict.Index, runs []verdict.Run, event string) (all []tracedRun) {
	metric, _ := evidence.MetricsOf(event)
	for _, run := range runs {
		facts, _ := x.FactsBehind(run, metric, verdict.Where{})
		all = append(all, tracedRun{evidence.WorkOf(x, run, event, verdict.Where{}), facts})
	}
	return all
}

// compareWork compares two traces of format 2 event by event. Call sites only explain a change.
func (c *comparison) compareWork(p *pair) (changes []Change, equal int) {
	for _, event := range p.Events {
		before, after := tracedRuns(c.Before, p.Before, event), tracedRuns(c.After, p.After, event)
		if was, is := before[0].Work, after[0].Work; event == p.Events[0] && was.SizeNote(is) != "" {
			c.report(verdict.ExitOK, was.SizeNote(is), fmt.Sprintf("%s (%s, was %s)", p.Name(), verdict.FormatValue("bytes", is.Size), verdict.FormatValue("bytes", was.Size)))
		}
		// A run is worse if it exceeds every run before, and the change is better if every run before exceeds all.
		exceeding := func(runs, others []tracedRun) []tracedRun {
			return slices.DeleteFunc(slices.Clone(runs), func(r tracedRun) bool {
				return slices.ContainsFunc(others, func(o tracedRun) bool { return r.Since(o.Work, event) == evidence.Unchanged })
			})
		}
		place := verdict.Place{Series: p.Series, Node: "-", Site: "-", Event: event}
		if worse := exceeding(after, before); len(worse) > 0 {
			changes = append(changes, c.explain(Change{Place: place, Runs: len(worse), Of: len(after)}, before[0], worse[0], worse[0].Since(before[0].Work, event))...)
		} else if len(exceeding(before, after)) == len(before) {
			changes = append(changes, c.explain(Change{Place: place, Runs: len(after), Of: len(after)}, before[0], after[0], before[0].Since(after[0].Work, event))...)
		} else {
			equal++
		}
	}
	return changes, equal
}

// explain turns the change of an event's total into changes of call sites. Where work has also
// moved, or only bytes tell, it returns the total with the lines that changed most.
func (c *comparison) explain(total Change, before, after tracedRun, by evidence.Measure) []Change {
	sites := make(map[verdict.Place][2]evidence.Work)
	for side, run := range []tracedRun{before, after} {
		for _, f := range run.facts {
			both := sites[f.Place]
			both[side] = evidence.Work{Count: f.Count, Steady: f.Steady, Bytes: f.Bytes}
			sites[f.Place] = both
		}
	}
	fill := func(change Change, was, is evidence.Work) Change {
		change.Before, change.After = math.Round(100*by.Of(was))/100, math.Round(100*by.Of(is))/100
		if by == evidence.ByBytes {
			change.Before, change.After = is.Count, is.Count
		}
		if change.After >= change.Before || is.Bytes < was.Bytes { // fewer events with more bytes would read as a rise
			change.BytesBefore, change.BytesAfter = was.Bytes, is.Bytes
		}
		return change
	}
	delta := by.Of(after.Work) - by.Of(before.Work)
	var parts []Change
	explained := 0.0
	for _, place := range slices.SortedFunc(maps.Keys(sites), verdict.ComparePlaces) {
		part, both := total, sites[place]
		if share := (by.Of(both[1]) - by.Of(both[0])) / delta; share >= 0.1 {
			part.Place, part.lines = place, changedLines(c.Before.LinesAt(place), c.After.LinesAt(place), delta)
			parts, explained = append(parts, fill(part, both[0], both[1])), explained+share
			total.lines = append(total.lines, part.lines...)
		}
	}
	if by != evidence.ByBytes && math.Abs(explained-1) < 0.1 {
		return parts
	}
	if explained > 1.1 {
		c.report(verdict.ExitOK, "work has also moved between call sites, which msgpath trace report shows for two traces", "")
	}
	total.lines = unique(total.lines)
	return []Change{fill(total, before.Work, after.Work)}
}
