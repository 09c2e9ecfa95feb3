package verdict

import (
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence/event"
)

// forks are the points at which the call stacks of one line part, each named by its event and the functions
// from that line outwards. The callers behind a fork are the stages that share a helper:
//
//	sum < ID < Publish
//	sum < ID < Archive
//
// Functions name a fork, and not lines, so that it applies to all versions of the code.
type forks map[string]bool

// forksOf returns the forks of the series with a path. A rare caller makes none.
func forksOf(traces []Record, path string) forks {
	type point struct{ lines, functions string }
	found := make(forks)
	for _, r := range traces {
		counts := make(map[point]map[Call]float64)
		runs := r.validRunsWithPath(path)
		for _, c := range r.Chains {
			if c.Path != path {
				continue
			}
			at := point{c.Event + " " + c.Line, c.Event + " " + c.Site}
			for _, call := range ownCallers(c, runs) {
				if counts[at] == nil {
					counts[at] = make(map[Call]float64)
				}
				counts[at][call] += c.Count / float64(len(runs))
				at = point{at.lines + " " + call.Line, at.functions + " " + call.Function}
			}
		}
		for at, callers := range counts {
			frequent := 0
			for _, count := range callers {
				if count >= rare {
					frequent++
				}
			}
			if frequent > 1 {
				found[at.functions] = true
			}
		}
	}
	return found
}

// nameStages sets the Caller of each chain to the call behind its outermost fork. It leaves the chains alone
// for which that would join what their nearest callers tell apart.
func (f forks) nameStages(runs []Run, chains []Chain) {
	type stage struct {
		event, line string
		Call
	}
	stages := make([]stage, len(chains))
	nearest := make(map[stage]map[Call]bool)
	for i, c := range chains {
		s := stage{c.Event, c.Line, c.Caller}
		functions := c.Event + " " + c.Site
		for _, call := range ownCallers(c, runs) {
			if f[functions] {
				s.Call = call
			}
			functions += " " + call.Function
		}
		if nearest[s] == nil {
			nearest[s] = make(map[Call]bool)
		}
		stages[i], nearest[s][c.Caller] = s, true
	}
	for i, s := range stages {
		if len(nearest[s]) == 1 {
			chains[i].Caller = s.Call
		}
	}
}

// ownCallers returns the calls in own code that lead to the function of a chain's call site, from there
// outwards. It returns none for a cost, which has too many stacks, and for a run without its source.
func ownCallers(c Chain, runs []Run) (calls []Call) {
	run := slices.IndexFunc(runs, func(run Run) bool { return run.Series == c.Series && run.Number == c.Run })
	if run < 0 || event.Of(c.Event).IsCost() {
		return nil
	}
	for _, frame := range c.Frames[slices.Index(c.Frames, c.Site+" "+c.Line)+1:] {
		function, line, _ := strings.Cut(frame, " ")
		if _, own := runs[run].Source.Texts[line]; own && function != c.Site {
			calls = append(calls, Call{function, line})
		}
	}
	return calls
}
