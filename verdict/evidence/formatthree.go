package evidence

import (
	"slices"

	"github.com/msgpath/msgpath/internal/judge/format"
	"github.com/msgpath/msgpath/verdict"
)

// FormatThreeHint is the note for a comparison that ignores the events that only trace format 4 counts.
const FormatThreeHint = "the baseline comes from a trace of format 3 or earlier, which counted fewer codecs, hashes and signatures, " +
	"so the others are not compared. Regenerate it from a new trace"

// mixedLockHint is the note for comparing format 2 or 3 with a lock (a file of stored counts) of format 4. The events
// that only format 4 counts cannot be removed from a lock.
const mixedLockHint = "a lock of format 4 may have work that the earlier format on the other side did not count, so give its trace instead"

// predatesFormatFour reports whether f is a trace of format 2 or 3, or the lock of one.
func predatesFormatFour(f format.Format) bool {
	return f.Source() == format.Trace2 || f.Source() == format.Trace3
}

// alignFormatThree finds each series (benchmark) that one record has in format 2 or 3, and converts the same series in
// the other record to format 3.
func alignFormatThree(before, after verdict.Record) (_, _ verdict.Record, aligned bool) {
	alignedBefore, beforeChanged := AsFormatThree(before, seriesIn(after, predatesFormatFour))
	alignedAfter, afterChanged := AsFormatThree(after, seriesIn(before, predatesFormatFour))
	return alignedBefore, alignedAfter, beforeChanged || afterChanged
}

// EverySeries selects all series for [AsFormatThree].
func EverySeries(verdict.Series) bool { return true }

// seriesIn returns a predicate that selects the series of r that have a run in a wanted format.
func seriesIn(r verdict.Record, wanted func(format.Format) bool) func(verdict.Series) bool {
	found := make(map[verdict.Series]bool)
	for _, run := range r.Runs {
		found[run.Series] = found[run.Series] || wanted(FormatOf(run))
	}
	return func(s verdict.Series) bool { return found[s] }
}

// AsFormatThree returns r with the figures that format 3 would have given for the series for which isSelected is true.
// A newer trace stores those figures in Run.Format3 if they differ from its own. changed reports whether any differ.
func AsFormatThree(r verdict.Record, isSelected func(verdict.Series) bool) (_ verdict.Record, changed bool) {
	type key struct {
		verdict.Series
		run int
	}
	replaced := make(map[key]bool)
	for _, run := range r.Runs {
		if run.Format3 != nil && isSelected(run.Series) {
			replaced[key{run.Series, run.Number}] = true
		}
	}
	if len(replaced) == 0 {
		return r, false
	}
	r.Runs = slices.Clone(r.Runs)
	r.Facts = slices.DeleteFunc(slices.Clone(r.Facts), func(f verdict.Fact) bool { return replaced[key{f.Series, f.Run}] })
	r.Chains = slices.DeleteFunc(slices.Clone(r.Chains), func(c verdict.Chain) bool { return replaced[key{c.Series, c.Run}] })
	r.Samples = slices.DeleteFunc(slices.Clone(r.Samples), func(s verdict.Sample) bool {
		return s.Metric == verdict.MessageSize && replaced[key{s.Series, s.Run}]
	})
	for i := range r.Runs {
		run := &r.Runs[i]
		old := run.Format3
		if old == nil || !isSelected(run.Series) {
			continue
		}
		run.Format3 = nil
		run.SizeFrom = old.SizeFrom
		run.CopyStacks = old.CopyStacks
		run.Estimated = old.Estimated
		for _, f := range old.Facts {
			f.Series, f.Run = run.Series, run.Number
			r.Facts = append(r.Facts, f)
		}
		for _, c := range old.Chains {
			c.Series, c.Run = run.Series, run.Number
			r.Chains = append(r.Chains, c)
		}
		if old.MessageBytes > 0 {
			r.Samples = append(r.Samples, verdict.Sample{Series: run.Series, Metric: verdict.MessageSize, Run: run.Number, Value: old.MessageBytes})
		}
	}
	return r, true
}
