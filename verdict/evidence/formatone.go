package evidence

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/judge/event"
	"github.com/msgpath/msgpath/internal/judge/format"
	"github.com/msgpath/msgpath/verdict"
)

// Format 1 is the oldest trace format. It counted less than later ones, so a later trace is reduced to what format 1
// would have counted before the two are compared. A lock is a file that stores the counts of a result as a baseline.

// FormatOneHint is the note for a comparison with a trace of format 1, or with a file written from one.
const FormatOneHint = "the baseline comes from a trace of format 1, so only what that counted is compared: own code's events of 1 kB or more, " +
	"and no copies but bytes.Clone. Regenerate it from a new trace with msgpath lock TRACE -o FILE or msgpath gate init TRACE > FILE"

// AlignFormats converts a trace of format 2 or later to format 1 if the other record is a trace of format 1 or a lock
// written from one. aligned reports whether it converted one.
func AlignFormats(before, after verdict.Record) (_, _ verdict.Record, aligned bool) {
	switch {
	case !before.IsTrace() || !after.IsTrace() || before.HasUnits() == after.HasUnits():
		return before, after, false
	case after.HasUnits():
		return before, AsFormatOne(after, before), true
	}
	return AsFormatOne(before, after), after, true
}

// The default limits of the recorder of format 1.
const (
	formatOneMinBytes  = 1024
	formatOneMaxFrames = 14
)

// AsFormatOne returns what format 1 would have counted in the runs of r: one run for each
// program, with all its benchmarks together. old is the record with which r is compared, if any.
func AsFormatOne(r, old verdict.Record) verdict.Record {
	r, _ = AsFormatThree(Check(r), EverySeries)
	view := verdict.Record{MeasuredAt: r.MeasuredAt, Environment: r.Environment, Settings: r.Settings}
	var scenarios []string
	for _, s := range r.Series() {
		if !slices.Contains(scenarios, s.Scenario) {
			scenarios = append(scenarios, s.Scenario)
		}
	}
	for _, scenario := range scenarios {
		series := verdict.Series{Scenario: scenario, Path: verdict.Messages}
		if len(scenarios) == 1 { // format 1 named a program by its file
			series.Scenario = cmp.Or(r.Settings["executable"], scenario)
		}
		run := verdict.Run{Series: series, Number: 1, Format: string(format.Trace1), Traced: true, Counted: verdict.TraceEvents}
		size := 0.0
		parts := slices.DeleteFunc(slices.Clone(r.Runs), func(part verdict.Run) bool { return part.Scenario != scenario })
		for _, part := range parts {
			run.Unusable = cmp.Or(run.Unusable, part.Unusable)
			run.Messages = max(run.Messages, part.Messages+part.Estimated)
			size = max(size, slices.Max(append(r.Values(part.Series, verdict.MessageSize, verdict.Where{}), 0)))
		}
		if run.Messages == 0 {
			run.Unusable = cmp.Or(run.Unusable, "a lock of format 2 cannot be compared with format 1: give the trace itself")
		}
		run.Nodes = []verdict.Node{{Name: "-", Role: verdict.RoleAll, Delivered: run.Messages}}
		view.Runs = append(view.Runs, run)
		chains := slices.DeleteFunc(slices.Clone(r.Chains), func(c verdict.Chain) bool { return c.Scenario != scenario || run.Unusable != "" })
		facts, lines := formatOneFacts(series, parts, formatOneChains(chains, size, old))
		view.Facts = append(view.Facts, facts...)
		view.Lines = append(view.Lines, lines...)
		view.Samples = append(view.Samples, verdict.Sample{Series: series, Metric: verdict.MessageSize, Run: 1, Value: size})
	}
	return view
}

// formatOneFacts adds up chains, the events of single call stacks, as format 1 did. That format assumed that benchmarks
// with equally many messages work on the same messages, and added their counts. If several such sums exist for a call
// site and event, only the highest is returned.
func formatOneFacts(series verdict.Series, runs []verdict.Run, chains []verdict.Chain) (facts []verdict.Fact, lines []verdict.Line) {
	type key struct {
		verdict.Place
		messages int
	}
	sums := make(map[key]verdict.Fact)
	linesAt := make(map[verdict.Place][]string)
	for _, c := range chains {
		seriesRuns := slices.DeleteFunc(slices.Clone(runs), func(run verdict.Run) bool { return run.Series != c.Series })
		k := key{verdict.Place{Series: series, Node: "-", Site: c.Site, Event: c.Event}, seriesRuns[0].Messages}
		divisor := float64(len(seriesRuns) * max(1, seriesRuns[0].Estimated))
		sums[k] = verdict.Fact{
			Place: k.Place, Run: 1, Count: sums[k].Count + c.Count/divisor, Bytes: sums[k].Bytes + c.Bytes/divisor,
		}
		linesAt[k.Place] = append(linesAt[k.Place], c.Line)
	}
	highest := make(map[verdict.Place]verdict.Fact)
	for _, f := range sums {
		if f.Count > highest[f.Place].Count {
			highest[f.Place] = f
		}
	}
	for _, place := range slices.SortedFunc(maps.Keys(highest), verdict.ComparePlaces) {
		facts = append(facts, highest[place])
		at := slices.Compact(slices.Sorted(slices.Values(linesAt[place])))
		lines = append(lines, verdict.Line{Place: place, At: at})
	}
	return facts, lines
}

// formatOneChains returns the chains (call stacks) that format 1 would have counted as work on messages. size is the
// message size, and old is as for [AsFormatOne].
func formatOneChains(chains []verdict.Chain, size float64, old verdict.Record) []verdict.Chain {
	minBytes := float64(formatOneMinBytes)
	if size < minBytes {
		minBytes = size / 2 // such small messages must have been traced with --min-bytes
	}
	chains = slices.DeleteFunc(chains, func(c verdict.Chain) bool {
		return !c.InFormat1 || c.Bytes < minBytes*c.Count && !event.Of(c.Event).CountsAtAnySize()
	})
	isOwn := func(c verdict.Chain) bool {
		return !c.Library && slices.Index(c.Frames, c.Site+" "+c.Line) <= formatOneMaxFrames
	}
	isInOld := func(c verdict.Chain, onMessages bool) bool {
		return slices.ContainsFunc(old.Facts, func(f verdict.Fact) bool {
			hasSite := slices.ContainsFunc(c.Frames, func(frame string) bool { return strings.HasPrefix(frame, f.Site+" ") })
			return f.Event == c.Event && (f.Path == verdict.Messages) == onMessages && hasSite
		})
	}
	// Format 1 counted libraries only if the program's own code had no event. It put work on buffers other than the
	// messages into separate series.
	anyOwn := slices.ContainsFunc(chains, isOwn)
	return slices.DeleteFunc(chains, func(c verdict.Chain) bool { return !isInOld(c, true) && (anyOwn && !isOwn(c) || isInOld(c, false)) })
}
