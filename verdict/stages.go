package verdict

import (
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/judge/event"
)

// forks is a set of forks. A fork is a point at which the call stacks that lead to one source line diverge. In this
// example, where "<" means "is called by", two stacks lead to a hash in the function sum, and they fork after ID:
//
//	sum < ID < Publish
//	sum < ID < Archive
//
// The callers just beyond a fork, here Publish and Archive, are called stages. Both call the same helper, here ID.
//
// A key is the event followed by the functions from the call site to the fork, here "hash sum ID". It has no line
// numbers, so that it applies to all versions of the code.
type forks map[string]bool

// forksOf returns the forks in the series whose Series.Path is path. A fork needs two callers that each cause at least
// minCountPerMessage events per message, or that many in total if the trace does not declare what a message is.
func forksOf(traces []Record, path string) forks {
	// A point identifies the innermost frames of a call stack in two ways: by their lines, and as a key of forks.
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
			frequentCallers := 0
			for _, count := range callers {
				if count >= minCountPerMessage {
					frequentCallers++
				}
			}
			if frequentCallers > 1 {
				found[at.functions] = true
			}
		}
	}
	return found
}

// setCallersToStages sets the Caller of each chain (a call stack) that has a fork to the stage just beyond its
// outermost fork. There is one exception. If chains with the same event and line have different Callers and would get
// the same stage, they keep their Callers, so that the report can still tell them apart.
func (f forks) setCallersToStages(runs []Run, chains []Chain) {
	type stage struct {
		event, line string
		Call
	}
	stages := make([]stage, len(chains))
	originalCallers := make(map[stage]map[Call]bool)
	for i, c := range chains {
		s := stage{c.Event, c.Line, c.Caller}
		functions := c.Event + " " + c.Site
		for _, call := range ownCallers(c, runs) {
			if f[functions] {
				s.Call = call
			}
			functions += " " + call.Function
		}
		if originalCallers[s] == nil {
			originalCallers[s] = make(map[Call]bool)
		}
		stages[i] = s
		originalCallers[s][c.Caller] = true
	}
	for i, s := range stages {
		if len(originalCallers[s]) == 1 {
			chains[i].Caller = s.Call
		}
	}
}

// ownCallers returns the calls in the traced program's own code that lead to the function c.Site, innermost first. It
// returns none for allocations and system calls, which have too many stacks, and none if c's run has no Source.
func ownCallers(c Chain, runs []Run) (calls []Call) {
	runIndex := slices.IndexFunc(runs, func(run Run) bool { return run.Series == c.Series && run.Number == c.Run })
	if runIndex < 0 || event.Of(c.Event).IsCost() {
		return nil
	}
	for _, frame := range c.Frames[slices.Index(c.Frames, c.Site+" "+c.Line)+1:] {
		function, line, _ := strings.Cut(frame, " ")
		if _, isOwn := runs[runIndex].Source.Texts[line]; isOwn && function != c.Site {
			calls = append(calls, Call{function, line})
		}
	}
	return calls
}
