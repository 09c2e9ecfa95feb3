package evidence

import (
	"fmt"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence/event"
	"github.com/msgpath/msgpath/internal/evidence/format"
	"github.com/msgpath/msgpath/internal/evidence/rule"
	"github.com/msgpath/msgpath/verdict"
)

// Caveats returns what a verdict on the traces of r does not establish.
func Caveats(r verdict.Record) (notes []string) {
	var short, crowded []string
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
		if run.Messages == 0 { // a lock, or an estimate
			continue
		}
		if run.Messages < rule.FewMessages {
			short = append(short, run.Name())
		}
		if f.HasCosts() && !event.Alloc.In(run.Counted) {
			crowded = append(crowded, run.Name())
		}
	}
	for added := range strings.FieldsSeq(r.Settings[verdict.SettingUnmatched]) {
		notes = append(notes, "the added event "+added+" names no function of the traced programs, so it counts nothing")
	}
	notes = append(notes, about(fmt.Sprintf("with fewer than %d messages, start-up work cannot be told from work on a few of them, so trace a longer run", rule.FewMessages), short)...)
	notes = append(notes, about("allocations are n/a, because the trace had no room for them or this release of Go is not supported", crowded)...)
	if r.HasUnits() {
		for _, what := range r.Untraced {
			notes = append(notes, "not traced: "+what)
		}
	}
	return slices.Compact(notes)
}

// about returns a note with the first names that it applies to, or none if there are no names.
func about(note string, names []string) []string {
	const shown = 10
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
	if len(distinct) > shown+1 {
		distinct = append(distinct[:shown], fmt.Sprintf("and %d more", len(distinct)-shown))
	}
	return []string{note + ": " + strings.Join(distinct, ", ")}
}
