package evidence

import (
	"cmp"
	"slices"
	"strings"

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
	r = Check(r)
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
		run := verdict.Run{Series: series, Number: 1, Traced: true, Counted: verdict.TraceEvents}
		totals, size := make(map[runKey]float64), 0.0 // what a run's chains are multiplied by
		for _, part := range r.Runs {
			if part.Scenario == scenario {
				run.Unusable, run.Messages = cmp.Or(run.Unusable, part.Unusable), run.Messages+cmp.Or(part.Messages, part.Estimated)
				totals[runKey{part.Series, part.Number}] = float64(max(part.Messages, 1))
				size = max(size, slices.Max(append(r.Values(part.Series, verdict.MessageSize, verdict.Where{}), 0)))
			}
		}
		if run.Messages == 0 {
			run.Unusable = cmp.Or(run.Unusable, "a lock of format 2 cannot be compared with format 1: give the trace itself")
		}
		run.Nodes = []verdict.Node{{Name: "-", Role: verdict.RoleAll, Delivered: run.Messages}}
		view.Runs = append(view.Runs, run)
		chains := slices.DeleteFunc(slices.Clone(r.Chains), func(c verdict.Chain) bool { return c.Scenario != scenario || run.Unusable != "" })
		for _, c := range formatOneChains(chains, size, old) {
			share := totals[runKey{c.Series, c.Run}] / float64(run.Messages)
			place := verdict.Place{Series: series, Node: "-", Site: c.Site, Event: c.Event}
			at := slices.IndexFunc(view.Facts, func(f verdict.Fact) bool { return f.Place == place })
			if at < 0 {
				at, view.Facts, view.Lines = len(view.Facts), append(view.Facts, verdict.Fact{Place: place, Run: 1}), append(view.Lines, verdict.Line{Place: place})
			}
			view.Facts[at].Count += share * c.Count
			view.Facts[at].Bytes += share * c.Bytes
			view.Lines[at].At = slices.Compact(slices.Sorted(slices.Values(append(view.Lines[at].At, c.Line))))
		}
		view.Samples = append(view.Samples, verdict.Sample{Series: series, Metric: verdict.MessageSize, Run: 1, Value: size})
	}
	return view
}

type runKey struct {
	verdict.Series
	number int
}

// formatOneChains returns the chains that were facts about messages in format 1.
func formatOneChains(chains []verdict.Chain, size float64, old verdict.Record) []verdict.Chain {
	smallest := float64(formatOneBytes)
	if size < smallest {
		smallest = size / 2 // it must have been traced with --min-bytes
	}
	chains = slices.DeleteFunc(chains, func(c verdict.Chain) bool {
		return !c.InFormat1 || c.Bytes < smallest*c.Count && c.Event != "sign" && c.Event != "verify"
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
