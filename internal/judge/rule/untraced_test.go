package rule

import (
	"slices"
	"testing"
	"time"
)

func TestUntracedIterationFactor(t *testing.T) {
	table[int]{
		"too quick to time": {UntracedIterationFactor(0), 10},
		"slower":            {UntracedIterationFactor(100 * time.Millisecond), 5},
		"slow":              {UntracedIterationFactor(time.Minute), 1},
	}.check(t)
}

func TestWithUntraced(t *testing.T) {
	none, eight := work(0, 0, 0), work(8, 0, 800)
	correct := func(traced Change, after Work, runs int, untraced Amount) Change {
		spread := Spread{Before: make([]Amount, runs), After: slices.Repeat([]Amount{untraced}, runs)}
		return WithUntraced(traced, []Work{none}, []Work{after}, spread)
	}
	more, larger := Change{By: ByCount, Rose: true}, Change{By: ByBytes, Rose: true}
	table[Change]{
		"a count that lasts":           {correct(more, eight, 5, Amount{Count: 3}), Change{By: ByCount, Rose: true, IsConfirmed: true}},
		"a count that fades":           {correct(more, eight, 5, Amount{Count: 2}), more},
		"bytes that last":              {correct(larger, eight, 5, Amount{Bytes: 201}), Change{By: ByBytes, Rose: true, IsConfirmed: true}},
		"bytes that fade":              {correct(larger, eight, 5, Amount{Bytes: 200}), Change{}},
		"a count that is rounded away": {correct(more, eight, 5, Amount{Bytes: 201}), more},
		"a byte that is rounded away":  {correct(more, work(0.95, 0, 0.95), 5, Amount{}), more},
		"too few runs":                 {correct(more, eight, 4, Amount{}), more},
		"larger messages":              {correct(more, eight.withSize(2000), 5, Amount{Count: 8}), more},
	}.check(t)
}

func TestHasLowerCount(t *testing.T) {
	isLower := func(traced, before, after float64) bool {
		return Spread{Before: []Amount{{Count: before}}, After: []Amount{{Count: after}}}.HasLowerCount(Amount{Count: traced})
	}
	table[bool]{
		"a saving for each message":    {isLower(1, 1, 0), true},
		"a saving in set-up":           {isLower(0, 3, 1), false},
		"set-up beside a traced count": {isLower(2, 5, 2), false},
		"warm-up in the trace":         {isLower(1.1, 3, 1), false},
		"only the trace has more":      {isLower(2, 1, 1), false},
	}.check(t)
}
