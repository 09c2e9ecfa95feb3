package evidence

import (
	"fmt"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/judge/event"
	"github.com/msgpath/msgpath/internal/judge/format"
	"github.com/msgpath/msgpath/internal/judge/rule"
	"github.com/msgpath/msgpath/verdict"
)

// Caveats returns notes on the limitations of a verdict on r, such as traces with too few messages.
func Caveats(r verdict.Record) (notes []string) {
	var shortRuns, withoutAllocs []string
	for _, run := range r.Runs {
		f := format.Format(r.FormatOf(run))
		if !f.HasSteadyCounts() || run.Unusable != "" {
			continue
		}
		if run.Unit == verdict.UnitEstimate {
			notes = append(notes, run.Scenario+" declares no message, so its counts per message are estimates: trace a benchmark, or rebuild with --per FUNCTION")
		}
		if !event.Copy.In(run.Counted) {
			notes = append(notes, "copies are n/a on the platform or release of Go of "+run.Scenario)
		}
		if run.Messages == 0 { // the run is from a lock file (stored counts), or its number of messages is estimated
			continue
		}
		if run.Messages < rule.FewMessages {
			shortRuns = append(shortRuns, run.Name())
		}
		if f.HasCosts() && !event.Alloc.In(run.Counted) {
			withoutAllocs = append(withoutAllocs, run.Name())
		}
	}
	for added := range strings.FieldsSeq(r.Settings[verdict.SettingUnmatched]) {
		notes = append(notes, "the added event "+added+" names no function of the traced programs, so it counts nothing")
	}
	notes = append(notes, noteWithNames(fmt.Sprintf("with fewer than %d messages, start-up work cannot be told from work on a few of them, so trace a longer run", rule.FewMessages), shortRuns)...)
	notes = append(notes, noteWithNames("allocations are n/a, because the trace had no room for them or this release of Go is not supported", withoutAllocs)...)
	if r.HasUnits() {
		for _, what := range r.Untraced {
			notes = append(notes, "not traced: "+what)
		}
	}
	if hasRoundedUntimedRows(r) {
		notes = append(notes, "another program has rounded the MB in the CSV, which can hide a rise in the bytes of a route "+
			"or an untimed run: give the original file, or bench.json")
	}
	return slices.Compact(notes)
}

// hasRoundedUntimedRows reports whether r is from a bench.csv in which an untimed row is no longer precise to the byte.
func hasRoundedUntimedRows(r verdict.Record) bool {
	isRounded := func(run verdict.Run) bool { return format.Format(r.FormatOf(run)) == format.CSV && !run.HasWholeBytes }
	if !slices.ContainsFunc(r.Runs, isRounded) {
		return false
	}
	_, untimed := r.SplitUntimed()
	return slices.ContainsFunc(untimed.Runs, isRounded)
}

// noteWithNames returns a slice of one note: note, followed by the first few names. It returns nil if names is empty.
func noteWithNames(note string, names []string) []string {
	const maxShown = 10
	var distinct []string
	seen := make(map[string]bool) // a series may have several runs
	for _, name := range names {
		if !seen[name] {
			distinct = append(distinct, name)
		}
		seen[name] = true
	}
	if len(distinct) == 0 {
		return nil
	}
	if len(distinct) > maxShown+1 {
		distinct = append(distinct[:maxShown], fmt.Sprintf("and %d more", len(distinct)-maxShown))
	}
	return []string{note + ": " + strings.Join(distinct, ", ")}
}
