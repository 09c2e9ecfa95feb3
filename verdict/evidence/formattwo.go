package evidence

import (
	"slices"

	"github.com/msgpath/msgpath/internal/judge/format"
	"github.com/msgpath/msgpath/verdict"
)

// FormatTwoHint is the note for a comparison that ignores the codecs that trace format 2 did not count.
const FormatTwoHint = "the baseline comes from a trace of format 2, which did not cover segmentio/encoding and sonic, so their events are not compared. " +
	"Regenerate it from a new trace"

// alignFormatTwo finds each series (benchmark) that one record has in trace format 2. From the same series in the other
// record, it removes the events of the codecs that format 2 did not cover.
func alignFormatTwo(before, after verdict.Record) (_, _ verdict.Record, aligned bool) {
	isOld := func(f format.Format) bool { return f.Source() == format.Trace2 }
	alignedBefore, beforeChanged := AsFormatTwo(before, seriesIn(after, isOld))
	alignedAfter, afterChanged := AsFormatTwo(after, seriesIn(before, isOld))
	return alignedBefore, alignedAfter, beforeChanged || afterChanged
}

// AsFormatTwo returns r without the events of codecs that format 2 did not cover, in the series for which isSelected is
// true. It reports whether there were any such events.
func AsFormatTwo(r verdict.Record, isSelected func(verdict.Series) bool) (_ verdict.Record, changed bool) {
	type key struct {
		verdict.Place
		run int
	}
	drop := func(c verdict.Chain) bool { return c.NewCodec && isSelected(c.Series) }
	dropped := make(map[key][]verdict.Chain)
	for _, c := range r.Chains {
		if drop(c) {
			dropped[key{c.Place, c.Run}] = append(dropped[key{c.Place, c.Run}], c)
		}
	}
	if len(dropped) == 0 {
		return r, false
	}
	r.Chains = slices.DeleteFunc(slices.Clone(r.Chains), drop)
	r.Facts = slices.Clone(r.Facts)
	for i := range r.Facts {
		f := &r.Facts[i]
		for _, c := range dropped[key{f.Place, f.Run}] {
			run := r.Runs[slices.IndexFunc(r.Runs, func(run verdict.Run) bool { return run.Series == f.Series && run.Number == f.Run })]
			n := float64(max(run.Estimated, 1))
			f.Count = max(0, f.Count-c.Count/n)
			f.Bytes = max(0, f.Bytes-c.Bytes/n)
			f.Steady = max(0, f.Steady-c.Steady/n)
		}
	}
	return r, true
}
