package outcome

import (
	"cmp"
	"slices"
)

// The outcomes of every command that gives a verdict.
const (
	Passed     = 0
	Failed     = 1 // something got worse, or exceeds its limit
	Invalid    = 3 // a run is unusable, so its figures prove nothing
	Unexamined = 4 // something that should have been checked could not be
)

// ranking has the outcomes from the best to the worst.
//
// An invalid run ranks above a failure, because the failure may be an artifact of that run. A failure
// ranks above Unexamined, because the failure stands whatever the unexamined part would have shown.
var ranking = []int{Passed, Unexamined, Failed, Invalid}

// Compare returns a positive number if a is worse than b, a negative one if it is better, and else 0.
func Compare(a, b int) int { return cmp.Compare(rank(a), rank(b)) }

// rank returns the index of code in ranking. An unknown exit code ranks worst, so that it is never hidden.
func rank(code int) int {
	if i := slices.Index(ranking, code); i >= 0 {
		return i
	}
	return len(ranking)
}

// Worst returns the outcome of a verdict that has several parts. It is Passed if there are none.
func Worst(outcomes ...int) int {
	worst := Passed
	for _, o := range outcomes {
		if Compare(o, worst) > 0 {
			worst = o
		}
	}
	return worst
}
