package diff

import (
	"math"
	"slices"
	"strings"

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
// It returns the lines, or without call stacks the call sites, that vary by a whole event.
func withoutChance(sides [2][]tracedRun) (varying []string) {
	detailed := !slices.ContainsFunc(slices.Concat(sides[0], sides[1]), func(r tracedRun) bool {
		return len(r.Source.Fingerprints) == 0 || r.Estimated > 0
	})
	spreads := make(map[string]*spread)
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

	var first []verdict.Chain
	for side, runs := range sides {
		for i, run := range runs {
			var kept []verdict.Chain
			for _, chain := range run.shares(detailed) {
				keys := keysOf(chain, run.Source)
				line, route := spreads[keys[0]], spreads[keys[1]]
				// The line shows new work whose callers vary, and the route a new caller of a line that varies.
				if line.changed() || route.changed() || !line.varies() && !route.varies() {
					kept = append(kept, chain)
					continue
				}
				if side+i == 0 {
					first = append(first, chain)
				}
				if line.width(steadyCount) > 0.5 {
					varying = append(varying, map[bool]string{true: chain.Line, false: chain.Site}[detailed])
				}
			}
			if runs[i].facts = factsOf(slices.Concat(kept, first)); detailed {
				runs[i].stacks.chains = kept
			}
			runs[i].Work = run.Work.Of(runs[i].facts)
		}
	}
	return varying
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

// keysOf names the line of a chain, and its route through own code. Own lines go by their text,
// because a change shifts their numbers.
func keysOf(c verdict.Chain, source verdict.Source) [2]string {
	line, own := source.Texts[c.Line]
	if !own {
		line = c.Line
	}
	line = c.Site + " " + line
	route := line + "\n"
	for _, frame := range c.Frames {
		function, at, _ := strings.Cut(frame, " ")
		if text, own := source.Texts[at]; own {
			route += function + " " + text + "\n"
		}
	}
	return [2]string{line, route}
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

// slack is the difference that the messages in flight at the end of a run explain. It is below the
// tolerances of a verdict.
func (s *spread) slack(figure int) float64 {
	if figure < exactBytes {
		return 0.05
	}
	_, high := s.bounds(0, figure)
	return 0.01*high + 4
}

func (s *spread) varies() bool {
	for figure := range len(figures{}) {
		if s.width(figure) > s.slack(figure) {
			return true
		}
	}
	return false
}

// changed reports whether the runs of one side all have more of a figure than those of the other.
// A few runs do not show how far it varies, so the gap must be half as wide as their range.
func (s *spread) changed() bool {
	for figure := range len(figures{}) {
		lowBefore, highBefore := s.bounds(0, figure)
		lowAfter, highAfter := s.bounds(1, figure)
		if max(lowAfter-highBefore, lowBefore-highAfter) > max(s.slack(figure), s.width(figure)/2) {
			return true
		}
	}
	return false
}
