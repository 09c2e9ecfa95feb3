package rule

import (
	"testing"

	"github.com/msgpath/msgpath/internal/judge/event"
)

// withMisses returns a run with 100.3 allocations per message, plus misses by a pool that had no free object.
func withMisses(misses, bytes float64) Work {
	pool, rest := Amount{Count: misses}, Amount{Count: 100.3}
	return Work{Amount: Amount{Count: pool.Count + rest.Count, Bytes: bytes}, Size: 1000, Sites: []Site{{"pool", pool}, {"rest", rest}}}
}

func TestRecyclesLess(t *testing.T) {
	before := withMisses(0.1, 10_000)
	table[bool]{
		"a tenth more bytes":  {recyclesLess(before, withMisses(3.5, 11_060)), false},
		"beyond that":         {recyclesLess(before, withMisses(3.5, 11_070)), true},
		"a few large misses":  {recyclesLess(before, withMisses(0.29, 50_000)), false},
		"every fifth message": {recyclesLess(before, withMisses(0.31, 50_000)), true},
		"larger messages":     {recyclesLess(before, withMisses(3.5, 20_000).withSize(2000)), false},
	}.check(t)
}

func TestPoolStopsRecycling(t *testing.T) {
	runs := func(misses ...float64) (all []Work) {
		for _, n := range misses {
			all = append(all, withMisses(n, 10_000+4000*n))
		}
		return all
	}
	warm := runs(0, 0.1, 0)
	table[Change]{
		"one run shows it":   {CompareRuns(event.Alloc, runs(0), runs(3.5), false), Change{By: ByBytes, Rose: true, Runs: 1}},
		"repeats confirm it": {CompareRuns(event.Alloc, warm, runs(3.5, 3.2, 4), true), Change{By: ByBytes, Rose: true, Runs: 3, IsConfirmed: true}},
		"it is repaired":     {CompareRuns(event.Alloc, runs(3.5, 3.2, 4), warm, true), Change{By: ByBytes, Runs: 3, IsConfirmed: true}},
		"they barely part":   {CompareRuns(event.Alloc, warm, runs(1, 3.2, 4), true), Change{By: ByBytes, Rose: true, Runs: 3}},
		"one repeat is warm": {CompareRuns(event.Alloc, warm, runs(3.5, 0.1, 4), true), Change{}},
		"system calls":       {CompareRuns(event.Write, warm, runs(3.5, 3.2, 4), true), Change{}},
	}.check(t)
}
