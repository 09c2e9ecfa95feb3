package rule

import (
	"testing"

	"github.com/msgpath/msgpath/internal/judge/event"
)

func TestAreRepeats(t *testing.T) {
	table[bool]{
		"two benchmarks of one name": {AreRepeats(2), false},
		"three runs":                 {AreRepeats(3), true},
		"the runs of check":          {AreRepeats(RunsPerSide), true},
	}.check(t)
}

func TestWorthRepeating(t *testing.T) {
	table[bool]{
		"little":        {WorthRepeating(0.49), false},
		"one line fell": {WorthRepeating(-0.51), true},
	}.check(t)
}

func TestCompareRuns(t *testing.T) {
	runs := func(counts ...float64) (all []Work) {
		for _, count := range counts {
			all = append(all, work(count, count, 1000*count))
		}
		return all
	}
	table[Change]{
		"all runs rose":           {CompareRuns(event.Hash, runs(1, 1, 1), runs(2, 2, 2), true), Change{By: BySteady, Rose: true, Runs: 3}},
		"one repeat rose":         {CompareRuns(event.Hash, runs(1, 1, 1), runs(1, 2, 1), true), Change{}},
		"one separate run rose":   {CompareRuns(event.Hash, runs(1, 1), runs(1, 2), false), Change{By: BySteady, Rose: true, Runs: 1, First: 1}},
		"a run before was as bad": {CompareRuns(event.Hash, runs(1, 2), runs(2, 2), false), Change{}},
		"all runs fell":           {CompareRuns(event.Hash, runs(2, 2), runs(1, 1), false), Change{By: BySteady, Runs: 2}},
		"one run fell":            {CompareRuns(event.Hash, runs(2, 2), runs(1, 2), false), Change{}},
	}.check(t)
}

func counts(values ...float64) (runs []Amount) {
	for _, value := range values {
		runs = append(runs, Amount{Count: value})
	}
	return runs
}

func bytes(values ...float64) (runs []Amount) {
	for _, value := range values {
		runs = append(runs, Amount{Bytes: value})
	}
	return runs
}

var (
	constant    = Spread{counts(1, 1, 1), counts(1, 1, 1)}
	overlapping = Spread{counts(1, 3, 2), counts(2, 4, 3)}
	barelyApart = Spread{counts(1, 3, 2), counts(3.9, 5, 4)}
	farApart    = Spread{counts(1, 3, 2), counts(4.1, 5, 4.5)}
)

func TestVaries(t *testing.T) {
	table[bool]{
		"messages in flight": {Spread{counts(1, 1.049), counts(2)}.Varies(), false},
		"more than those":    {Spread{counts(1), counts(2, 2.051)}.Varies(), true},
		"a few bytes":        {Spread{bytes(1000), bytes(1000, 1013.9)}.Varies(), false},
		"more bytes":         {Spread{bytes(1000), bytes(1000, 1014.1)}.Varies(), true},
	}.check(t)
}

func TestIsClearlyApart(t *testing.T) {
	table[bool]{
		"no change":                   {constant.IsClearlyApart(), false},
		"overlapping":                 {overlapping.IsClearlyApart(), false},
		"a narrow gap":                {barelyApart.IsClearlyApart(), false},
		"a wide gap":                  {farApart.IsClearlyApart(), true},
		"one side is constant":        {Spread{counts(1, 1, 1), counts(1.2, 5, 3)}.IsClearlyApart(), true},
		"in too few runs to say that": {Spread{counts(1, 1), counts(1.2, 5, 3)}.IsClearlyApart(), false},
		"one side has none":           {Spread{counts(0), counts(0.2, 5, 3)}.IsClearlyApart(), true},
	}.check(t)
}

func TestIsNoisy(t *testing.T) {
	table[bool]{
		"constant":                     {IsNoisy(constant, constant), false},
		"the line varies":              {IsNoisy(overlapping, constant), true},
		"the call stack varies":        {IsNoisy(constant, overlapping), true},
		"a narrow gap":                 {IsNoisy(barelyApart, barelyApart), true},
		"new work under noisy callers": {IsNoisy(farApart, overlapping), false},
		"a new caller of a noisy line": {IsNoisy(overlapping, farApart), false},
	}.check(t)
}

func TestVariesWithinAccepted(t *testing.T) {
	table[bool]{
		"constant":          {Spread{counts(2), counts(1, 1, 1)}.VariesWithinAccepted(), false},
		"far below":         {Spread{counts(20), counts(3, 4, 5)}.VariesWithinAccepted(), true},
		"a little above":    {Spread{counts(2.1), counts(3, 4, 5)}.VariesWithinAccepted(), true},
		"clearly above":     {Spread{counts(2), counts(3, 4, 5)}.VariesWithinAccepted(), false},
		"none was accepted": {Spread{counts(0), counts(1, 4, 5)}.VariesWithinAccepted(), false},
	}.check(t)
}

func TestNoise(t *testing.T) {
	numbers{
		"steady events": {Spread{[]Amount{{Steady: 1}, {Steady: 3}}, counts(0)}.Noise(), 2},
		"bytes":         {Spread{bytes(0, 5000), bytes(0)}.Noise(), 5},
	}.check(t)
}
