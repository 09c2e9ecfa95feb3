package diff

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/verdict"
)

// tracedRun is the work of one run for one event.
type tracedRun struct {
	evidence.Work
	verdict.Run
	facts  []verdict.Fact
	stacks stacks
}

// tracedRuns returns the work of runs before (0) or after (1) the change.
func (c *comparison) tracedRuns(side int, runs []verdict.Run, event string) (all []tracedRun) {
	x := []*verdict.Index{c.Before, c.After}[side]
	metric, _ := evidence.MetricsOf(event)
	for _, run := range runs {
		facts, _ := x.FactsBehind(run, metric, verdict.Where{})
		all = append(all, tracedRun{evidence.WorkOf(x, run, event, verdict.Where{}), run, facts, c.stacksOf(side, run, event)})
	}
	return all
}

// compareWork compares two traces of format 2 or later event by event. Call sites only explain a change.
func (c *comparison) compareWork(p *pair, o Options) (changes []Change, equal int) {
	lacksAllocations := func(run verdict.Run) bool {
		return slices.Contains(run.Counted, "write") && !slices.Contains(run.Counted, "alloc")
	}
	if o.StrictAllocs && slices.ContainsFunc(slices.Concat(p.Before, p.After), lacksAllocations) {
		c.report(verdict.ExitUnusable, "allocations must not rise, and a trace has not counted them", p.Name())
	}
	for _, event := range p.Events {
		before, after := c.tracedRuns(0, p.Before, event), c.tracedRuns(1, p.After, event)
		repeated := len(after) >= leastRepeats && (c.review != nil || evidence.IsCost(event))
		if repeated {
			c.withoutChance([2][]tracedRun{before, after})
		}
		if was, is := before[0].Work, after[0].Work; event == p.Events[0] && was.SizeNote(is) != "" {
			c.report(verdict.ExitOK, was.SizeNote(is), fmt.Sprintf("%s (%s, was %s)", p.Name(), verdict.FormatValue("bytes", is.Size), verdict.FormatValue("bytes", was.Size)))
		}
		// A run is worse if it exceeds every run before, and of repeats all must. The change is better if
		// every run before exceeds all.
		exceeding := func(runs, others []tracedRun) []tracedRun {
			return slices.DeleteFunc(slices.Clone(runs), func(r tracedRun) bool {
				return slices.ContainsFunc(others, func(o tracedRun) bool { return r.Since(o.Work, event) == evidence.Unchanged })
			})
		}
		total := Change{Place: verdict.Place{Series: p.Series, Node: "-", Site: "-", Event: event}, Runs: len(after), Of: len(after), traced: true, benchmark: c.benchmarkOf(p)}
		worse, is, by := exceeding(after, before), after[0], evidence.Unchanged
		if repeated && len(worse) < len(after) {
			worse = nil
		}
		if len(worse) > 0 {
			total.Runs, is, by = len(worse), worse[0], worse[0].Since(before[0].Work, event)
		} else if len(exceeding(before, after)) == len(before) {
			by = before[0].Since(is.Work, event)
		} else {
			equal++
			continue
		}
		explained := c.explain(total, before[0], is, by)
		for i, change := range explained {
			explained[i].implied = event == "alloc" && len(worse) > 0 && change.isExplainedBy(changes)
		}
		c.changed[event] = true
		// A lock that allows more allocations is stale only if they are enforced.
		enforced := o.StrictAllocs || len(worse) == 0 && !o.EveryChange
		if !evidence.IsCost(event) || enforced && by != evidence.ByCount {
			changes = append(changes, explained...)
		} else {
			c.advice = append(c.advice, slices.DeleteFunc(explained, func(change Change) bool { return change.implied })...)
		}
	}
	return changes, equal
}

// isExplainedBy reports whether one of some changes is a rise at all lines of c.
func (c Change) isExplainedBy(changes []Change) bool {
	return len(c.lines) > 0 && slices.ContainsFunc(changes, func(other Change) bool {
		delta, _ := other.delta()
		return delta > 0 && len(without(c.lines, other.lines)) == 0
	})
}

// benchmarkOf names the benchmark of a pair, with its package if another has the same. It returns
// "" for any other program.
func (c *comparison) benchmarkOf(p *pair) string {
	if p.After[0].Unit != verdict.UnitIteration {
		return ""
	}
	name := "Benchmark" + strings.TrimPrefix(p.Path, "Benchmark")
	if slices.ContainsFunc(c.pairs, func(other *pair) bool { return other.Path == p.Path && other != p }) {
		name += " of " + p.Scenario
	}
	return name
}

// reportAdvice reports the allocations and system calls that changed and decide nothing.
func (c *comparison) reportAdvice(r *Result) {
	for _, cause := range causesOf(c.advice) {
		if cause.Better {
			r.Falls = append(r.Falls, cause.Sentence)
		} else {
			r.Rises = append(r.Rises, cause.Sentence)
		}
	}
}

// part is the share of a source line or a call site in a change.
type part struct {
	site    string
	lines   []string
	was, is evidence.Work
	unsure  bool // only some of the lines are the cause
}

// Limits on the parts that a change is divided into.
const (
	leastShare = 0.1
	mostParts  = 5
)

// explain turns the change of an event's total into changes of source lines. Where work has also
// moved, or only bytes tell, it returns the total with the lines that changed most.
func (c *comparison) explain(total Change, before, after tracedRun, by evidence.Measure) []Change {
	delta := by.Of(after.Work) - by.Of(before.Work)
	source := after.Source
	if delta < 0 {
		source = before.Source
	}
	fill := func(p part) Change {
		change := total
		change.Site, change.lines, change.unsure, change.texts = p.site, p.lines, p.unsure && delta > 0 && len(p.lines) > 1, source.Texts
		change.Before, change.After = math.Round(100*by.Of(p.was))/100, math.Round(100*by.Of(p.is))/100
		if by.InBytes() {
			change.Before, change.After = p.is.Count, p.is.Count
		}
		if total.Event == "alloc" && by != evidence.ByCount {
			p.was.Bytes, p.is.Bytes = p.was.SteadyBytes, p.is.SteadyBytes
			// The steady count of a line that varies is 1 or 2, however often it allocates. It has decided, but all
			// allocations of a line that is new or gone belong to the change.
			if !by.InBytes() && min(p.was.Count, p.is.Count) == 0 {
				change.Before, change.After = max(change.Before, math.Round(p.was.Count)), max(change.After, math.Round(p.is.Count))
			}
		}
		if change.After >= change.Before || p.is.Bytes < p.was.Bytes { // fewer events with more bytes would read as a rise
			change.BytesBefore, change.BytesAfter = p.was.Bytes, p.is.Bytes
		}
		return change
	}
	var parts []part
	if len(before.Source.Fingerprints) > 0 && len(after.Source.Fingerprints) > 0 {
		parts = partsByLine(before.stacks, after.stacks, by, delta)
	} else {
		parts = c.partsBySite(before, after, delta)
	}
	share := func(p part) float64 { return (by.Of(p.is) - by.Of(p.was)) / delta }
	slices.SortStableFunc(parts, func(a, b part) int { return cmp.Compare(share(b), share(a)) })

	var changes []Change
	whole, explained := part{site: "-", was: before.Work, is: after.Work}, 0.0
	for i, p := range parts {
		// Of many small parts, the largest are still where to look.
		if share(p) >= leastShare || share(p) > 0 && i < mostParts && explained < 1-leastShare {
			changes, explained = append(changes, fill(p)), explained+share(p)
			whole.lines, whole.unsure = append(whole.lines, p.lines...), whole.unsure || p.unsure
		}
	}
	if !by.InBytes() && math.Abs(explained-1) < leastShare && len(changes) <= mostParts {
		return changes
	}
	if explained > 1+leastShare {
		whole.unsure = true
		c.report(verdict.ExitOK, "work has also moved between call sites, which msgpath trace report shows for two traces", "")
	}
	whole.lines = unique(whole.lines)
	return []Change{fill(whole)}
}

// partsBySite compares the functions that are call sites. It is for a side without its source: a
// lock, JSON, or a trace of format 2.
func (c *comparison) partsBySite(before, after tracedRun, delta float64) (parts []part) {
	sites := make(map[verdict.Place][2]evidence.Work)
	for side, run := range []tracedRun{before, after} {
		for _, f := range run.facts {
			both := sites[f.Place]
			both[side] = evidence.Work{Count: f.Count, Steady: f.Steady, Bytes: f.Bytes, SteadyBytes: f.SteadyBytes}
			sites[f.Place] = both
		}
	}
	for _, place := range slices.SortedFunc(maps.Keys(sites), verdict.ComparePlaces) {
		lines := changedLines(c.Before.LinesAt(place), c.After.LinesAt(place), delta)
		parts = append(parts, part{place.Site, lines, sites[place][0], sites[place][1], sites[place][0].Count > 0})
	}
	return parts
}
