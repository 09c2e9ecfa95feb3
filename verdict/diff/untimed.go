package diff

import (
	"slices"

	"github.com/msgpath/msgpath/verdict"
)

// A Markdown report and the result of a plain "msgpath bench" have only the timed series. These sentences say so once,
// instead of listing each untimed run and route.
const (
	baseLacksUntimedRuns = "the base lacks the untimed runs and the routes; docs/benchmarks/baseline.json has them"

	resultLacksUntimedRuns = "the result after the change has no untimed runs or routes, which a Markdown report and a " +
		"plain msgpath bench leave out: give the bench.json of make bench-msgpath"
)

// untimedSeriesOnlyIn returns the routes and the other optional series of whole, if timed is a result of package bench
// that has no untimed series at all. Their absence then says nothing about the code.
func untimedSeriesOnlyIn(whole, timed *verdict.Record) []verdict.Series {
	isRoute := func(s verdict.Series) bool { return s.Scenario == verdict.RouteScenario }
	if timed.Settings["workload"] == "" || !slices.ContainsFunc(whole.Series(), isRoute) {
		return nil
	}
	if _, untimed := timed.SplitUntimed(); len(untimed.Runs) > 0 {
		return nil
	}
	required := whole.SeriesFor(timed)
	return slices.DeleteFunc(whole.Series(), func(s verdict.Series) bool {
		return !isRoute(s) && slices.Contains(required, s)
	})
}

// noteAddedSeries notes that the base lacks the series in added.
func (c *comparison) noteAddedSeries(added []verdict.Series) {
	untimed := untimedSeriesOnlyIn(c.After.Record, c.Before.Record)
	for _, s := range added {
		if slices.Contains(untimed, s) {
			c.note(baseLacksUntimedRuns, "")
		} else {
			c.note("measured only after the change", s.Name())
		}
	}
}
