package evidence

import (
	"errors"
	"fmt"
	"slices"

	"github.com/msgpath/msgpath/internal/judge/event"
	"github.com/msgpath/msgpath/verdict"
)

// ErrInvalid is wrapped by the errors of [Require].
var ErrInvalid = errors.New("invalid run")

// LostCounters is the reason given for a run whose counts are all 0, although some events were expected.
const LostCounters = "every count is 0, so the counters are no longer connected"

// Check returns a copy of r in which every run has its format set, and invalid runs are marked as unusable. A run is
// invalid if it has figures for only the publisher or only the receiver, is a trace with no repeated work from which to
// estimate the number of messages, or has lost its counters (the code no longer calls them).
//
// A run whose counts are all 0 is taken to have lost its counters in two cases: another run of the same series
// (benchmark variant) has a count above 0, or all counts in r are 0 and the run reports several kinds of events. A
// series with only counts of 0 is valid if another series in r has a count above 0.
func Check(r verdict.Record) verdict.Record {
	r.Runs = slices.Clone(r.Runs)
	x := r.Index()
	for i, run := range r.Runs {
		r.Runs[i].Format = x.Of(run.Series).FormatOf(run)
	}
	hasEvents := make(map[verdict.Series]bool)
	for _, f := range r.Facts {
		if f.Count > 0 {
			hasEvents[f.Series] = true
		}
	}
	return markUnusable(r, func(run verdict.Run) string {
		// A benchmark that reports only one kind of event may be there to show that its count stays at 0.
		expectsCounts := hasEvents[run.Series] || len(hasEvents) == 0 && len(run.Counted) > 1
		hasOneRole := len(run.Nodes) == 1 && detailOf(x, run) == byRole
		switch {
		case hasOneRole && !FormatOf(run).IsLock(): // a lock has no line for a role without counts
			return "only the " + run.Nodes[0].Role + " has a row, so the totals are incomplete"
		case run.Unit == verdict.UnitEstimate && run.Estimated == 0 && !FormatOf(run).IsLock():
			return "no message is declared, and no work recurs: trace a benchmark, or rebuild with --per FUNCTION"
		case expectsCounts && CountsAreAllZero(x, run):
			return LostCounters
		}
		return ""
	})
}

// Require returns an error if r has an invalid run. Call it before r becomes the reference for later runs, as a lock (a
// file of baseline counts) or a budget (a file of limits).
func Require(r verdict.Record) error {
	for _, run := range Check(r).Runs {
		if run.Unusable != "" {
			return fmt.Errorf("%w: %s, run %d: %s", ErrInvalid, run.Name(), run.Number, run.Unusable)
		}
	}
	return nil
}

// CountsAreAllZero reports whether run reports counts and all of them are 0. run must come from a record that [Check]
// has returned.
func CountsAreAllZero(x *verdict.Index, run verdict.Run) bool {
	if run.Path == "raw" && !event.IDHash.In(run.Counted) {
		// Path "raw" is bare gossipsub. It hashes message IDs, but does none of the work that the published CSV counts.
		return false
	}
	if FormatOf(run).HasSteadyCounts() {
		return false // the trace has recorded the messages, which proves that counting works
	}
	return len(run.Counted) > 0 && !hasCounts(x, run, verdict.Where{})
}

// hasCounts reports whether run has a count above 0 at the nodes and call sites that where selects.
func hasCounts(x *verdict.Index, run verdict.Run, where verdict.Where) bool {
	return slices.ContainsFunc(run.Counted, func(name string) bool {
		facts, _ := x.FactsBehind(run, event.Of(name).CountMetric(), where)
		return slices.ContainsFunc(facts, func(f verdict.Fact) bool { return f.Count > 0 })
	})
}

// markUnusable returns a copy of r in which each valid run is marked as unusable if reasonFor returns a reason for it.
func markUnusable(r verdict.Record, reasonFor func(verdict.Run) string) verdict.Record {
	r.Runs = slices.Clone(r.Runs)
	for i, run := range r.Runs {
		if run.Unusable == "" {
			r.Runs[i].Unusable = reasonFor(run)
		}
	}
	return r
}
