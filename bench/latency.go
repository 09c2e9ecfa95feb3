package bench

import (
	"bytes"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/msgpath/msgpath/bench/internal/latency"
	"github.com/msgpath/msgpath/verdict"
)

const (
	maxLatency    = time.Hour
	latencyDigits = 3
)

// latencies is the distribution of a time per message, from 0 to 1 h in whole nanoseconds.
// A percentile is exact below 2048 ns and at most 0.1 % too high above, which is the width
// of a bucket. A negative time is kept as 0 and a longer one as 1 h.
//
// One goroutine records; percentiles are read when it has ended. The memory, about 270 kB,
// is allocated by newLatencies.
type latencies struct{ histogram *hdrhistogram.Histogram }

// newLatencies returns an empty distribution.
func newLatencies() *latencies {
	return &latencies{hdrhistogram.New(1, maxLatency.Nanoseconds(), latencyDigits)}
}

// Record adds one time.
func (l *latencies) Record(d time.Duration) {
	if err := l.histogram.RecordValue(min(max(d, 0), maxLatency).Nanoseconds()); err != nil {
		panic(fmt.Sprintf("bench: record latency %v: %v", d, err)) // every value within the bounds has a bucket
	}
}

// Count returns how many times were recorded.
func (l *latencies) Count() int { return int(l.histogram.TotalCount()) }

// At returns a percentile, 0 if nothing was recorded.
func (l *latencies) At(percentile float64) time.Duration {
	return latency.Percentile(l.histogram, percentile)
}

// ticksPerHalf is how many percentiles are printed each time that the share of slower
// messages halves: between 50 and 75, between 75 and 87.5, and so on.
const ticksPerHalf = 5

// text returns the distribution in milliseconds, in the format that the plotters of
// HdrHistogram (hdrhistogram.org) read.
func (l *latencies) text() []byte {
	var b bytes.Buffer
	_, _ = l.histogram.PercentilesPrint(&b, ticksPerHalf, float64(time.Millisecond)) // a buffer takes everything
	return b.Bytes()
}

// HistogramSuffix is how names of histogram files end.
const HistogramSuffix = ".hgrm"

// distribution is one latency of an open loop: "commit from sent" of macro zerocopy is in
// the file "macro-zerocopy-sent-commit.hgrm".
type distribution struct {
	of           verdict.Series
	metric, file string
	times        *latencies
}

// distributions returns the latencies that d measured of an open loop.
func (d *driver) distributions(of verdict.Series) (all []distribution) {
	for _, one := range []distribution{
		{of, verdict.IntendedTime, "intended", d.dueApp},
		{of, verdict.IntendedCommit, "intended-commit", d.dueCommit},
		{of, verdict.SentTime, "sent", d.toApp},
		{of, verdict.SentCommit, "sent-commit", d.toCommit},
	} {
		if d.rate > 0 && one.times.Count() > 0 {
			all = append(all, one)
		}
	}
	return all
}

// mergeRun adds the latencies of a usable run to the latencies of its series. Only the text
// of the run's histograms is kept, so that later runs do not have more live heap than earlier
// ones.
func (s *session) mergeRun(run int) {
	for _, one := range s.latest {
		i := slices.IndexFunc(s.merged, func(m distribution) bool { return m.of == one.of && m.metric == one.metric })
		if i < 0 {
			i = len(s.merged)
			s.merged = append(s.merged, distribution{one.of, one.metric, one.file, newLatencies()})
		}
		s.merged[i].times.histogram.Merge(one.times.histogram)
		one.file += fmt.Sprintf("-run%d", run)
		s.print(one)
	}
}

// print adds a latency to the histograms, if they are wanted.
func (s *session) print(one distribution) {
	if s.options.Histograms != nil {
		s.options.Histograms[one.of.Scenario+"-"+url.PathEscape(one.of.Path)+"-"+one.file+HistogramSuffix] = one.times.text()
	}
}

// recordMerged puts the latencies of all runs of each series into the record, as the
// steps of their percentiles.
func (s *session) recordMerged() {
	for _, one := range s.merged {
		for _, step := range one.times.histogram.CumulativeDistributionWithTicks(ticksPerHalf) {
			value := time.Duration(min(step.ValueAt, one.times.histogram.Max()))
			s.record.Samples = append(s.record.Samples, verdict.Sample{Series: one.of, Metric: one.metric, At: step.Quantile, Value: value.Seconds()})
		}
		s.print(one)
	}
}

// percentiles returns samples of a latency, none if nothing was recorded.
func percentiles(metric string, l *latencies, at ...float64) (samples []verdict.Sample) {
	for _, percentile := range at {
		if l.Count() > 0 {
			samples = append(samples, verdict.Sample{Metric: metric, At: percentile, Value: l.At(percentile).Seconds()})
		}
	}
	return samples
}
