package diff

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/verdict"
)

// Tolerances for allocations: a share of the baseline, and at least an amount per operation.
// docs/gating.md states them.
const (
	allocationShare = 0.01
	allocationSlack = 0.5
	allocatedShare  = 0.02
	allocatedSlack  = 16 // bytes: go test spreads a benchmark's set-up over its iterations
)

// reportCosts reports the times and allocations that changed. A rise fails only under a strict
// option, and stands in the headline either way.
func (c *comparison) reportCosts(r *Result, o Options) {
	var slower, faster []Time
	for _, t := range r.Times {
		switch t.Answer {
		case Slower:
			slower = append(slower, t)
		case Faster:
			faster = append(faster, t)
		}
		if t.Answer != NotJudged {
			r.Measured = append(r.Measured, t.Metric)
		}
	}
	more, fewer, compared := c.compareAllocations(o)
	r.Measured = unique(append(r.Measured, compared...))
	c.gatedAllocations = o.StrictAllocs && len(compared) > 0

	rise := func(changed []Time, strict bool) {
		for _, sentence := range shifts("rose", changed) {
			if strict {
				c.report(verdict.ExitFailed, sentence, "")
			} else {
				r.Rises = append(r.Rises, sentence)
			}
		}
	}
	rise(slower, o.StrictTimes)
	rise(more, o.StrictAllocs)
	r.Falls = append(r.Falls, shifts("fell", append(faster, fewer...))...)
	for _, metric := range c.unjudged(r.Times, compared) {
		c.report(verdict.ExitOK, "not checked, but a budget can limit them", metric)
	}
}

// compareAllocations returns the allocation metrics that rose and fell, and the names of all that
// were compared. They depend on the work and hardly on the machine.
func (c *comparison) compareAllocations(o Options) (more, fewer []Time, compared []string) {
	other := evidence.OtherWork(c.Before.Record, c.After.Record)
	var lacking []string
	oneSided := false
	for _, p := range c.pairs {
		had := len(compared)
		for _, metric := range evidence.Allocations {
			v := c.values(p, metric)
			if oneSided = oneSided || (len(v[0]) > 0) != (len(v[1]) > 0); !v.known() || other != "" {
				continue
			}
			compared = append(compared, metric)
			t := Time{Series: p.Series, Metric: metric, Before: verdict.Median(v[0]), After: verdict.Median(v[1])}
			tolerance := max(allocationShare*t.Before, allocationSlack)
			if strings.Contains(metric, "bytes") {
				tolerance = max(allocatedShare*t.Before, allocatedSlack)
			}
			// Medians ignore a cold first run, and the quartiles a benchmark that only scatters.
			if t.After-t.Before > tolerance && mostlyAbove(v[1], v[0]) {
				more = append(more, t)
			} else if t.Before-t.After > tolerance && mostlyAbove(v[0], v[1]) {
				fewer = append(fewer, t)
			}
		}
		if len(compared) == had && !p.traced { // a trace counts allocations as events
			lacking = append(lacking, p.Name())
		}
	}
	if o.StrictAllocs {
		exit, why := verdict.ExitOK, "a side has none, so run go test with -benchmem and give its output, not a lock"
		if oneSided || len(lacking) == len(c.pairs) {
			exit = verdict.ExitUnexamined
		}
		if other != "" {
			why = other + " differs"
		}
		for _, name := range lacking {
			c.report(exit, "allocations could not be compared, because "+why, name)
		}
	}
	return more, fewer, unique(compared)
}

// mostlyAbove reports whether the lower quartile of some runs is above the upper quartile of others.
func mostlyAbove(runs, others []float64) bool {
	runs, others = slices.Sorted(slices.Values(runs)), slices.Sorted(slices.Values(others))
	return runs[len(runs)/4] > others[len(others)-1-(len(others)+1)/4]
}

// byChange orders times by the size of their change in either direction, the largest first.
func byChange(a, b Time) int {
	return cmp.Compare(math.Abs(math.Log(b.ratio())), math.Abs(math.Log(a.ratio())))
}
