//go:build msgpathcounters

package counters_test

import (
	"testing"

	"github.com/msgpath/msgpath/counters"
)

var siteLabelled = counters.NewSite("test.labelled")

func TestLabel(t *testing.T) {
	set := counters.New()
	labelled := func(s counters.Set) string {
		defer counters.Label(s, siteLabelled).End()
		return labelsHere(t)
	}
	if got := labelled(set); got != "" {
		t.Errorf("labels %s while no profile is taken", got)
	}
	counters.Labelling(true)
	defer counters.Labelling(false)
	if got := labelled(counters.Set{}); got != "" {
		t.Errorf("labels %s of the zero Set", got)
	}
	for _, name := range []string{"?", "B"} {
		if name != "?" {
			counters.Name(set, name)
		}
		if got, want := labelled(set), `{"node":"`+name+`", "site":"test.labelled"}`; got != want {
			t.Errorf("labels %s, want %s", got, want)
		}
		if got := labelsHere(t); got != "" {
			t.Errorf("labels %s are left", got)
		}
	}
	counters.Name(counters.Set{}, "nobody") // naming the zero Set must not panic
}

func TestLabelDoesNotAllocate(t *testing.T) {
	set := counters.New()
	work := func() { defer counters.Label(set, siteLabelled).End() }
	for _, on := range []bool{false, true} {
		counters.Labelling(on)
		if n := testing.AllocsPerRun(100, work); n != 0 {
			t.Errorf("labelling %v: %v allocations", on, n)
		}
	}
	counters.Labelling(false)
}

func BenchmarkLabelOff(b *testing.B) {
	set := counters.New()
	for range b.N {
		counters.Label(set, siteLabelled).End()
	}
}

func BenchmarkLabelOn(b *testing.B) {
	set := counters.New()
	counters.Labelling(true)
	defer counters.Labelling(false)
	for range b.N {
		counters.Label(set, siteLabelled).End()
	}
}
