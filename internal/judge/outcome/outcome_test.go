package outcome

import "testing"

func TestWorst(t *testing.T) {
	const crash = 2
	fromBest := []int{Passed, Unexamined, Failed, Invalid, crash}
	for i, better := range fromBest {
		for _, worse := range fromBest[i:] {
			if a, b := Worst(better, worse), Worst(worse, better); a != worse || b != worse {
				t.Errorf("the worst of %d and %d is %d or %d, want %d", better, worse, a, b, worse)
			}
		}
	}
	if got := Worst(); got != Passed {
		t.Errorf("the worst of nothing is %d", got)
	}
}

func TestUnlistedProblemDoesNotPass(t *testing.T) {
	if got := Problem("new").Outcome(); got != Invalid {
		t.Errorf("outcome %d, want %d", got, Invalid)
	}
}
