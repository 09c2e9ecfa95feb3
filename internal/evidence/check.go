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
	var short, idle, crowded []string
	works := make(map[verdict.Series]bool)
	for _, f := range r.Facts {
		works[f.Series] = works[f.Series] || !IsCost(f.Event)
	}
	for _, run := range r.Runs {
		if run.Unit != "" && run.Unusable == "" && run.Messages > 0 {
			if run.Messages < fewMessages {
				short = append(short, run.Name())
			}
			if !works[run.Series] {
				idle = append(idle, run.Name())
			}
			if !isFormatTwo(run) && !slices.Contains(run.Counted, "alloc") {
				crowded = append(crowded, run.Name())
			}
		}
		if run.Unit == verdict.UnitEstimate && run.Unusable == "" {
			notes = append(notes, run.Scenario+" declares no message, so its counts per message are estimates: trace a benchmark, or rebuild with --per FUNCTION")
		}
		if run.Unit != "" && run.Unusable == "" && !slices.Contains(run.Counted, "copy") {
			notes = append(notes, "copies are n/a on the platform or release of Go of "+run.Scenario)
		}
	}
	for event := range strings.FieldsSeq(r.Settings[verdict.SettingUnmatched]) {
		notes = append(notes, "--event "+event+" names no function of the traced programs, so it counts nothing")
	}
	notes = append(notes, about(fmt.Sprintf("with fewer than %d messages, start-up work cannot be told from work on a few of them, so trace a longer run", fewMessages), short)...)
	notes = append(notes, about(fmt.Sprintf("no decode, encode, hash or copy of %s or more was counted, so lower min-bytes in msgpath-trace.yaml if the messages are smaller", r.Settings[verdict.SettingMinBytes]), idle)...)
	notes = append(notes, about("allocations are n/a, because the trace had no room for them or this release of Go is not supported", crowded)...)
	for _, text := range r.Limitations {
		// An event that one program lacks may be in another; those that are in none are named above.
		if gap, ok := strings.CutPrefix(text, "Not traced: "); ok && r.HasUnits() && !strings.HasSuffix(gap, "is in no package of this program.") {
			notes = append(notes, "not traced: "+strings.TrimSuffix(gap, "."))
		}
	}
	return slices.Compact(notes)
}

// fewMessages is the length of a traced run below which its counts are unreliable.
const fewMessages = 20

// about returns a note with the first names that it applies to, or none if there are no names.
func about(note string, names []string) []string {
	const shown = 10
	seen := make(map[string]bool) // a series may have several runs
	names = slices.DeleteFunc(names, func(name string) (again bool) {
		again, seen[name] = seen[name], true
		return again
	})
	if len(names) == 0 {
		return nil
	} else if len(names) > shown+1 {
		names = append(names[:shown], fmt.Sprintf("and %d more", len(names)-shown))
	}
	return []string{note + ": " + strings.Join(names, ", ")}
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
