package evidence

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/verdict"
)

// ErrInvalid is wrapped by the errors of [Require].
var ErrInvalid = errors.New("invalid run")

// LostCounters is why a [Silent] run is invalid where counts were expected.
const LostCounters = "every count is 0, so the counters are no longer connected"

// Check returns r with every run marked as unusable that has lost a row or its counters. One
// benchmark among others may count nothing; a whole record, or one run of several, may not.
func Check(r verdict.Record) verdict.Record {
	x := r.Index()
	active := make(map[verdict.Series]bool)
	for _, f := range r.Facts {
		if f.Count > 0 {
			active[f.Series] = true
		}
	}
	return mark(r, func(run verdict.Run) string {
		if len(run.Nodes) == 1 && DetailOf(run) == ByRole {
			return "only the " + run.Nodes[0].Role + " has a row, so the totals are incomplete"
		}
		if run.Unit == verdict.UnitEstimate && run.Estimated == 0 && FormatOf(x, run) != Lock {
			return "no message is declared, and no work recurs: trace a benchmark, or rebuild with --per FUNCTION"
		}
		// A benchmark that reports a single event may exist to show that it stays at 0.
		if Silent(x, run) && (active[run.Series] || len(active) == 0 && len(run.Counted) > 1) {
			return LostCounters
		}
		return ""
	})
}

// Require returns an error if r has an invalid run. It guards whatever makes r the standard
// for later runs.
func Require(r verdict.Record) error {
	for _, run := range Check(r).Runs {
		if run.Unusable != "" {
			return fmt.Errorf("%w: %s, run %d: %s", ErrInvalid, run.Name(), run.Number, run.Unusable)
		}
	}
	return nil
}

// Caveats returns what a verdict on the traces of r does not establish.
func Caveats(r verdict.Record) (notes []string) {
	for _, run := range r.Runs {
		if run.Unit == verdict.UnitEstimate && run.Unusable == "" {
			notes = append(notes, run.Scenario+" declares no message, so its counts per message are estimates: trace a benchmark, or rebuild with --per FUNCTION")
		}
		if run.Unit != "" && !slices.Contains(run.Counted, "copy") {
			notes = append(notes, "copies are n/a on the platform or release of Go of "+run.Scenario)
		}
	}
	for event := range strings.FieldsSeq(r.Settings[verdict.SettingUnmatched]) {
		notes = append(notes, "--event "+event+" names no function of the traced programs, so it counts nothing")
	}
	return slices.Compact(notes)
}

// Silent reports whether a run has counts and all of them are 0.
func Silent(x *verdict.Index, run verdict.Run) bool {
	if run.Path == "raw" && !slices.Contains(run.Counted, "id_hash") {
		return false // bare gossipsub does none of the work that a CSV has columns for
	}
	if run.Unit != "" {
		return false // a recorder that has seen the messages is connected
	}
	return len(run.Counted) > 0 && !slices.ContainsFunc(run.Counted, func(event string) bool {
		count, _ := MetricsOf(event)
		facts, _ := x.FactsBehind(run, count, verdict.Where{})
		return slices.ContainsFunc(facts, func(f verdict.Fact) bool { return f.Count > 0 })
	})
}

// mark returns a copy of r in which each valid run for which why has a reason is unusable.
func mark(r verdict.Record, why func(verdict.Run) string) verdict.Record {
	r.Runs = slices.Clone(r.Runs)
	for i, run := range r.Runs {
		if run.Unusable == "" {
			r.Runs[i].Unusable = why(run)
		}
	}
	return r
}
