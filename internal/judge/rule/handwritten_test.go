package rule

import "testing"

// A call of a hand-written method is displaced if a trace now counts a codec inside the method instead.
func TestDisplaced(t *testing.T) {
	displaced := func(handWrittenBefore, delegatedBefore, handWritten, delegated float64) float64 {
		return Displaced(Amount{HandWritten: handWrittenBefore, Delegated: delegatedBefore}, Amount{HandWritten: handWritten, Delegated: delegated})
	}
	table[float64]{
		"a method gains a codec":         {displaced(1, 0, 0, 1), 1},
		"it gains two":                   {displaced(1, 0, 0, 2), 1},
		"it loses one":                   {displaced(0, 1, 1, 0), 0},
		"a codec moves into a method":    {displaced(0, 0, 0, 1), 0},
		"a method is no longer called":   {displaced(1, 1, 0, 1), 0},
		"in every eighth message":        {displaced(0.125, 0, 0, 0.125), 0.125},
		"in every tenth, which is noise": {displaced(0.1, 0, 0, 0.1), 0},
	}.check(t)
}
