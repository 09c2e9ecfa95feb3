package evidence

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence/event"
	"github.com/msgpath/msgpath/internal/evidence/format"
	"github.com/msgpath/msgpath/verdict"
)

// FormatOneHint is the note for a comparison with something that came from a trace of format 1.
const FormatOneHint = "the baseline comes from a trace of format 1, so only what that counted is compared: own code's events of 1 kB or more, " +
	"and no copies but bytes.Clone. Regenerate it from a new trace with msgpath lock or msgpath gate init"

// AlignFormats makes a trace of format 2 comparable with one of format 1, or with its lock. It
// reports whether it had to.
func AlignFormats(before, after verdict.Record) (_, _ verdict.Record, aligned bool) {
	switch {
	case !before.IsTrace() || !after.IsTrace() || before.HasUnits() == after.HasUnits():
		return before, after, false
	case after.HasUnits():
		return before, AsFormatOne(after, before), true
	}
	return AsFormatOne(before, after), after, true
}

// What the recorder of format 1 saw by default.
const (
	formatOneBytes = 1024
	formatOneDepth = 14 // frames
)

// AsFormatOne returns what format 1 would have counted in the runs of r: one run for each
// program, with all its benchmarks together. old is the record that it is compared with, if any.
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
			run.Unusable, run.Messages = cmp.Or(run.Unusable, part.Unusable), max(run.Messages, part.Messages+part.Estimated)
			size = max(size, slices.Max(append(r.Values(part.Series, verdict.MessageSize, verdict.Where{}), 0)))
		}
		if run.Messages == 0 {
			run.Unusable = cmp.Or(run.Unusable, "a lock of format 2 cannot be compared with format 1: give the trace itself")
		}
		run.Nodes = []verdict.Node{{Name: "-", Role: verdict.RoleAll, Delivered: run.Messages}}
		view.Runs = append(view.Runs, run)
		chains := slices.DeleteFunc(slices.Clone(r.Chains), func(c verdict.Chain) bool { return c.Scenario != scenario || run.Unusable != "" })
		facts, lines := formatOneFacts(series, parts, formatOneChains(chains, size, old))
		view.Facts, view.Lines = append(view.Facts, facts...), append(view.Lines, lines...)
		view.Samples = append(view.Samples, verdict.Sample{Series: series, Metric: verdict.MessageSize, Run: 1, Value: size})
	}
	return view
}

// formatOneFacts adds up chains as format 1 did. It took benchmarks with equally many messages
// for one set of messages, so their counts add up, and kept others apart.
func formatOneFacts(series verdict.Series, runs []verdict.Run, chains []verdict.Chain) (facts []verdict.Fact, lines []verdict.Line) {
	type key struct {
		verdict.Place
		messages int
	}
	sums, at := make(map[key]verdict.Fact), make(map[verdict.Place][]string)
	for _, c := range chains {
		same := slices.DeleteFunc(slices.Clone(runs), func(run verdict.Run) bool { return run.Series != c.Series })
		k := key{verdict.Place{Series: series, Node: "-", Site: c.Site, Event: c.Event}, same[0].Messages}
		divisor := float64(len(same) * max(1, same[0].Estimated))
		sums[k], at[k.Place] = verdict.Fact{Place: k.Place, Run: 1, Count: sums[k].Count + c.Count/divisor, Bytes: sums[k].Bytes + c.Bytes/divisor}, append(at[k.Place], c.Line)
	}
	most := make(map[verdict.Place]verdict.Fact)
	for _, f := range sums {
		if f.Count > most[f.Place].Count {
			most[f.Place] = f
		}
	}
	for _, place := range slices.SortedFunc(maps.Keys(most), verdict.ComparePlaces) {
		facts, lines = append(facts, most[place]), append(lines, verdict.Line{Place: place, At: slices.Compact(slices.Sorted(slices.Values(at[place])))})
	}
	return facts, lines
}

// formatOneChains returns the chains that were facts about messages in format 1.
func formatOneChains(chains []verdict.Chain, size float64, old verdict.Record) []verdict.Chain {
	smallest := float64(formatOneBytes)
	if size < smallest {
		smallest = size / 2 // it must have been traced with --min-bytes
	}
	chains = slices.DeleteFunc(chains, func(c verdict.Chain) bool {
		return !c.InFormat1 || c.Bytes < smallest*c.Count && !event.Of(c.Event).CountsAtAnySize()
	})
	own := func(c verdict.Chain) bool {
		return !c.Library && slices.Index(c.Frames, c.Site+" "+c.Line) <= formatOneDepth
	}
	locked := func(c verdict.Chain, messages bool) bool {
		return slices.ContainsFunc(old.Facts, func(f verdict.Fact) bool {
			passes := slices.ContainsFunc(c.Frames, func(frame string) bool { return strings.HasPrefix(frame, f.Site+" ") })
			return f.Event == c.Event && (f.Path == verdict.Messages) == messages && passes
		})
	}
	// Libraries counted only where own code did nothing, and other buffers had series of their own.
	anyOwn := slices.ContainsFunc(chains, own)
	return slices.DeleteFunc(chains, func(c verdict.Chain) bool { return !locked(c, true) && (anyOwn && !own(c) || locked(c, false)) })
}
