package evidence

import (
	"slices"

	"github.com/msgpath/msgpath/internal/judge/rule"
	"github.com/msgpath/msgpath/verdict"
)

// Names of the metrics in which msgpath check passes the figures of go test -benchmem to package diff. They are never
// written to a file.
const (
	untracedCount = "untraced allocs/op"
	untracedBytes = "untraced B/op"
)

// UntracedSamples converts runs to samples without a run number. runs are the allocations that go test -benchmem has
// measured for one benchmark without tracing.
func UntracedSamples(series verdict.Series, runs []rule.Amount) (all []verdict.Sample) {
	for _, run := range runs {
		all = append(all,
			verdict.Sample{Series: series, Metric: untracedCount, Value: run.Count},
			verdict.Sample{Series: series, Metric: untracedBytes, Value: run.Bytes})
	}
	return all
}

// WithoutUntraced returns r without the samples from [UntracedSamples].
func WithoutUntraced(r verdict.Record) verdict.Record {
	r.Samples = slices.DeleteFunc(slices.Clone(r.Samples), func(s verdict.Sample) bool {
		return s.Metric == untracedCount || s.Metric == untracedBytes
	})
	return r
}

// UntracedRuns returns, before and after the change, the runs of a series that were stored with [UntracedSamples].
func (c Comparison) UntracedRuns(series verdict.Series) rule.Spread {
	return rule.Spread{Before: untracedRuns(c.Before.Of(series).Samples), After: untracedRuns(c.After.Of(series).Samples)}
}

func untracedRuns(samples []verdict.Sample) (runs []rule.Amount) {
	var counts, bytes []float64
	for _, s := range samples {
		switch s.Metric {
		case untracedCount:
			counts = append(counts, s.Value)
		case untracedBytes:
			bytes = append(bytes, s.Value)
		}
	}
	for i := range min(len(counts), len(bytes)) {
		runs = append(runs, rule.Amount{Count: counts[i], Bytes: bytes[i]})
	}
	return runs
}
