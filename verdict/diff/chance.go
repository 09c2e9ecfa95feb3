package diff

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/msgpath/msgpath/verdict"
)

// leastRepeats is the number of runs from which their differences are put down to chance. Two runs
// may be two benchmarks, because a package and its external tests can use one name.
const leastRepeats = 3

// withoutChance takes the work that depends on scheduling out of the comparison of repeated runs.
//
// One run cannot show that work: a race can end the same way for every message, and the other way
// in the next run. So a line is chance if it varies between the runs of a side, and its ranges
// before and after the change are not clearly apart. Every run is given the first run's work of such
// lines, which keeps the totals on which tolerances depend. All other lines stay exact, so one more
// allocation shows beside a line that varies by several.
//
// It notes the lines, or without call stacks the call sites, that it leaves out.
func (c *comparison) withoutChance(sides [2][]tracedRun) {
	detailed := !slices.ContainsFunc(slices.Concat(sides[0], sides[1]), func(r tracedRun) bool {
		return len(r.Source.Fingerprints) == 0 || r.Estimated > 0
	})
	var edited edits
	if detailed {
		edited = editsOf(sides)
	}
	spreads := spreadsOf(sides, detailed, edited.keysOf)

	var first []verdict.Chain
	for side, runs := range sides {
		for i, run := range runs {
			var kept []verdict.Chain
			for _, chain := range run.shares(detailed) {
				keys := edited.keysOf(chain, run.Source)
				line, route := spreads[keys[0]], spreads[keys[1]]
				// The line shows new work whose callers vary, and the route a new caller of a line that varies.
				changed := line.changed() || route.changed() || c.review != nil && c.review.claimed[chain.Place] && line.apart()
				if changed && c.review != nil {
					c.review.changed[chain.Place] = true
				}
				if changed || !line.varies() && !route.varies() {
					kept = append(kept, chain)
					continue
				}
				if side+i == 0 {
					first = append(first, chain)
				}
				name := map[bool]string{true: chain.Line, false: chain.Site}[detailed]
				c.varying[name] = max(c.varying[name], line.weight())
			}
			if runs[i].facts = factsOf(slices.Concat(kept, first)); detailed {
				runs[i].stacks.chains = kept
			}
			runs[i].Work = run.Work.Of(runs[i].facts)
		}
	}
}

// reportChance names what [comparison.withoutChance] left out. A long list is cut, so the lines
// that can hide most come first.
func (c *comparison) reportChance() {
	for _, line := range slices.SortedFunc(maps.Keys(c.varying), func(a, b string) int {
		return cmp.Or(cmp.Compare(c.varying[b], c.varying[a]), cmp.Compare(a, b))
	}) {
		c.report(verdict.ExitOK, "not compared, because the work there varies between runs of the same code", line)
	}
}

// shares divides the work of a run by call stack, or else by call site.
func (r tracedRun) shares(detailed bool) (all []verdict.Chain) {
	if detailed {
		return r.stacks.chains
	}
	for _, f := range r.facts {
		all = append(all, verdict.Chain{Place: f.Place, Count: f.Count, Bytes: f.Bytes, Steady: f.Steady, SteadyBytes: f.SteadyBytes})
	}
	return all
}

// factsOf adds up chains by call site.
func factsOf(chains []verdict.Chain) (facts []verdict.Fact) {
	position := make(map[verdict.Place]int)
	for _, c := range chains {
		i, known := position[c.Place]
		if !known {
			i, facts = len(facts), append(facts, verdict.Fact{Place: c.Place})
			position[c.Place] = i
		}
		f := &facts[i]
		f.Count, f.Bytes, f.Steady, f.SteadyBytes = f.Count+c.Count, f.Bytes+c.Bytes, f.Steady+c.Steady, f.SteadyBytes+c.SteadyBytes
	}
	return facts
}

// figures are the work of a line or a route in one run, per message.
type figures [4]float64

// Indexes of figures.
const (
	exactCount = iota
	steadyCount
	exactBytes
	steadyBytes
)

func (f *figures) add(c verdict.Chain) {
	for i, value := range (figures{exactCount: c.Count, steadyCount: c.Steady, exactBytes: c.Bytes, steadyBytes: c.SteadyBytes}) {
		f[i] += value
	}
}

// A spread has the figures of each run before and after the change.
type spread [2][]figures

// spreadsOf adds the work of each chain to the spreads of its keys.
func spreadsOf[K comparable](sides [2][]tracedRun, detailed bool, keysOf func(verdict.Chain, verdict.Source) []K) map[K]*spread {
	spreads := make(map[K]*spread)
	for side, runs := range sides {
		for i, run := range runs {
			for _, chain := range run.shares(detailed) {
				for _, key := range keysOf(chain, run.Source) {
					if spreads[key] == nil {
						spreads[key] = &spread{make([]figures, len(sides[0])), make([]figures, len(sides[1]))}
					}
					spreads[key][side][i].add(chain)
				}
			}
		}
	}
	return spreads
}

func (s *spread) bounds(side, figure int) (low, high float64) {
	low = math.Inf(1)
	for _, run := range s[side] {
		low, high = min(low, run[figure]), max(high, run[figure])
	}
	return low, high
}

// width returns by how much a figure varies within a side.
func (s *spread) width(figure int) (width float64) {
	for side := range s {
		low, high := s.bounds(side, figure)
		width = max(width, high-low)
	}
	return width
}

// weight ranks spreads by how much they vary. A kilobyte counts as one event.
func (s *spread) weight() float64 {
	return max(s.width(steadyCount), s.width(exactBytes)/1000)
}

// slack is the difference that the messages in flight at the end of a run explain. It is below the
// tolerances of a verdict.
func (s *spread) slack(figure int) float64 {
	if figure < exactBytes {
		return 0.05
	}
	_, high := s.bounds(0, figure)
	return 0.01*high + 4
}

func anyFigure(is func(figure int) bool) bool {
	return slices.ContainsFunc([]int{exactCount, steadyCount, exactBytes, steadyBytes}, is)
}

func (s *spread) varies() bool {
	return anyFigure(func(figure int) bool { return s.width(figure) > s.slack(figure) })
}

// gap returns by how much the runs of one side all have more of a figure than those of the other.
func (s *spread) gap(figure int) float64 {
	lowBefore, highBefore := s.bounds(0, figure)
	lowAfter, highAfter := s.bounds(1, figure)
	return max(lowAfter-highBefore, lowBefore-highAfter)
}

// apart reports whether the ranges of the sides do not meet.
func (s *spread) apart() bool {
	return anyFigure(func(figure int) bool { return s.gap(figure) > s.slack(figure) })
}

// fixed reports whether a side has none of a figure, or the same in repeated runs.
func (s *spread) fixed(side, figure int) bool {
	low, high := s.bounds(side, figure)
	return high == 0 || len(s[side]) >= leastRepeats && high-low <= s.slack(figure)
}

// changed reports whether the sides are clearly apart. A few runs do not show how far a figure
// varies, so the gap must be half as wide as their range. Any gap will do if one side is fixed: a
// race would have had to end one way in all its runs, and never so in those of the other.
func (s *spread) changed() bool {
	return anyFigure(func(figure int) bool {
		gap := s.gap(figure)
		return gap > s.slack(figure) && (gap > s.width(figure)/2 || s.fixed(0, figure) || s.fixed(1, figure))
	})
}
