package gate

import (
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/msgpath/msgpath/internal/escape"
	"github.com/msgpath/msgpath/internal/evidence"
	"github.com/msgpath/msgpath/internal/evidence/format"
	"github.com/msgpath/msgpath/verdict"
)

// checkFormat returns an error if the key format has an unknown value.
func (b Budget) checkFormat() error {
	if b.Format == "" {
		return nil
	}
	_, err := format.Parse(b.Format)
	if err == nil {
		return nil
	}
	var keys struct{ Format yaml.Node }
	_ = yaml.Load([]byte(b.text), &keys) // only for the line; Parse has loaded the same text
	return fmt.Errorf("%s:%d: %s", b.File, max(keys.Format.Line, 1), escape.Line(err.Error()))
}

// formatFor returns the format of the run that a budget was written for, or "" if it has no key and
// nothing shows that it is for an older trace.
func (b Budget) formatFor(run verdict.Record) format.Format {
	if b.Format != "" {
		return format.Format(b.Format)
	}
	return b.inferFormat(run)
}

// inferFormat recognizes the budgets that releases without the key format wrote for traces of formats 1
// to 3, by the comments of those releases. Those files do not change, so neither does this function.
func (b Budget) inferFormat(run verdict.Record) format.Format {
	const (
		ofCounts = "# Counts are exact: one event more"
		ofTraces = "# traced holds the work per message"
		ofCosts  = "# Allocations and system calls vary with scheduling"
	)
	limitsMessages := slices.ContainsFunc(b.Limits, func(l Limit) bool { return slices.Contains(l.Path, verdict.Messages) })
	runHasMessages := slices.ContainsFunc(run.Runs, func(r verdict.Run) bool { return r.Path == verdict.Messages })
	isGenerated := strings.Contains(b.text, ofCounts)
	switch {
	case limitsMessages && !b.hasTraced() && (isGenerated || !runHasMessages):
		return format.Trace1
	case strings.Contains(b.text, ofTraces) && !strings.Contains(b.text, ofCosts):
		return format.Trace2
	case strings.Contains(b.text, ofTraces):
		return format.Trace3
	}
	return ""
}

func (b Budget) hasTraced() bool {
	return slices.ContainsFunc(b.Limits, func(l Limit) bool { return l.Traced != nil })
}

// predatesFormatFour reports whether a budget's format is that of a trace with steady counts, and older than 4.
func predatesFormatFour(written format.Format) bool {
	return written == format.Trace2 || written == format.Trace3
}

// inFormatOf returns s, which was made of run and base, as the format of a budget would have counted it.
// It notes in s what that leaves out.
func (s *subject) inFormatOf(b Budget, run verdict.Record, base *verdict.Record) *subject {
	const remedy = ", or set format: " + string(format.Trace4) + " in it"
	written := b.formatFor(run)
	if written == format.Trace1 && run.HasUnits() {
		s.note(b.File + ": " + evidence.FormatOneHint)
		return newFormatOneSubject(run, base)
	}
	if !predatesFormatFour(written) {
		return s
	}
	recount := func(r verdict.Record) verdict.Record {
		r, changed := evidence.AsFormatThree(r, evidence.EverySeries)
		if changed {
			s.note(b.File + ": " + evidence.FormatThreeHint + remedy)
		}
		r, changed = evidence.AsFormatTwo(r, func(verdict.Series) bool { return written == format.Trace2 })
		if changed {
			s.note(b.File + ": " + evidence.FormatTwoHint + remedy)
		}
		return r
	}
	if base != nil {
		base = new(recount(*base))
	}
	return newSubject(recount(run), base)
}

// unknownFormatHint is the note for a budget of which [Budget.failsOnlyFormatFour] is true.
const unknownFormatHint = "only work that traces of format 3 did not count breaks its limits. " +
	"If it was written for those, replace it with the output of gate init, or add format: " + string(format.Trace3) + " to leave that work out"

// failsOnlyFormatFour reports whether a budget of unknown format has failed, and would not with the counts of
// format 3. It fails all the same: a budget that is written today looks no different, and must see all work.
func (b Budget) failsOnlyFormatFour(results []Result, run verdict.Record, base *verdict.Record) bool {
	hasFailed := func(r Result) bool { return r.Status == Failed }
	isRecounted := func(r verdict.Run) bool { return r.Format3 != nil }
	if b.formatFor(run) != "" || !slices.ContainsFunc(results, hasFailed) || !slices.ContainsFunc(run.Runs, isRecounted) {
		return false
	}
	b.Format = string(format.Trace3)
	old := newSubject(run, base).inFormatOf(b, run, base)
	return !slices.ContainsFunc(old.budgetResults(b), hasFailed)
}

// formatToWrite returns the key format of a first budget. If the runs are traces of several formats it
// is the newest, because an older one would leave events unchecked.
func formatToWrite(run verdict.Record) format.Format {
	var formats []format.Format
	for _, r := range evidence.Check(run).Runs {
		formats = append(formats, evidence.FormatOf(r).Source())
	}
	for _, newest := range []format.Format{format.Trace4, format.Trace3, format.Trace2} {
		if slices.Contains(formats, newest) {
			return newest
		}
	}
	return formats[0]
}
