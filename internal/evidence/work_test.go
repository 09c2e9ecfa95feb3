package evidence

import (
	"testing"

	"github.com/msgpath/msgpath/verdict"
)

func TestWorkSince(t *testing.T) {
	allocations := func(own, library float64) Work {
		facts := []verdict.Fact{{Place: verdict.Place{Site: "own"}, Count: own, Steady: own}, {Place: verdict.Place{Site: "library"}, Count: library}}
		return Work{Count: own + library, Steady: own, facts: facts}
	}
	for name, test := range map[string]struct {
		event         string
		before, after Work
		want          Measure
	}{
		"the same stream in more pieces": {"copy", Work{Count: 153614, Steady: 16381.09, Bytes: 1643e6}, Work{Count: 167901, Steady: 17473.41, Bytes: 1644e6}, Unchanged},
		"the stream once more":           {"copy", Work{Count: 153614, Steady: 16381.09, Bytes: 1643e6}, Work{Count: 161800, Steady: 24567.3, Bytes: 2179e6}, BySteady},
		"one more of many fields":        {"copy", Work{Count: 100, Steady: 100, Bytes: 1e5}, Work{Count: 101, Steady: 101, Bytes: 1e5 + 64}, BySteady},

		"one more allocation":         {"alloc", Work{Count: 150.3, Steady: 20}, Work{Count: 151.1, Steady: 21}, BySteady},
		"beside a library's noise":    {"alloc", allocations(3, 120.4), allocations(4, 117.9), BySteady},
		"taken over from a library":   {"alloc", Work{Count: 5, Steady: 1}, Work{Count: 5, Steady: 2}, Unchanged},
		"a varying number is whole":   {"alloc", Work{Count: 22.8, Steady: 1, Bytes: 1459, SteadyBytes: 64}, Work{Count: 28, Steady: 28, Bytes: 1792, SteadyBytes: 1792}, Unchanged},
		"timers in a long iteration":  {"alloc", Work{Count: 1, Steady: 1, copies: 1.5e5, copied: 1e9}, Work{Count: 4, Steady: 4, Bytes: 9000, SteadyBytes: 9000}, Unchanged},
		"more bytes in a library":     {"alloc", Work{Count: 9, Bytes: 5000, SteadyBytes: 4000}, Work{Count: 9, Bytes: 5500, SteadyBytes: 4500}, BySteadyBytes},
		"more misses of a pool":       {"alloc", Work{Count: 9.1, Bytes: 5000, SteadyBytes: 4000}, Work{Count: 9.4, Bytes: 25000, SteadyBytes: 4000}, Unchanged},
		"a second write":              {"write", Work{Count: 4}, Work{Count: 5}, ByCount},
		"writes in varying batches":   {"write", Work{Count: 0.3}, Work{Count: 0.9}, Unchanged},
		"twice as many varying reads": {"read", Work{Count: 2.3}, Work{Count: 4.5}, ByCount},
	} {
		if got := test.after.Since(test.before, test.event); got != test.want {
			t.Errorf("%s: measure %d, want %d", name, got, test.want)
		}
	}
}
