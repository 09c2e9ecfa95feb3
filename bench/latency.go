package bench

import (
	"bytes"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/msgpath/msgpath/internal/base/latency"
	"github.com/msgpath/msgpath/verdict"
)

const (
	maxLatency               = time.Hour
	latencySignificantDigits = 3
)

// latencies is a histogram of durations, one per message, from 0 to 1 h in whole nanoseconds. A percentile is
// exact below 2048 ns. Above that it is at most 0.1 % too high, which is the width of a bucket. A negative
// duration is recorded as 0, and one over 1 h as 1 h.
//
// One goroutine records, and percentiles are read after it has ended. newLatencies allocates all the
// memory, about 270 kB.
type latencies struct{ histogram *hdrhistogram.Histogram }

// newLatencies returns an empty histogram.
func newLatencies() *latencies {
	return &latencies{hdrhistogram.New(1, maxLatency.Nanoseconds(), latencySignificantDigits)}
}

// Record adds one duration.
func (l *latencies) Record(d time.Duration) {
	if err := l.histogram.RecordValue(min(max(d, 0), maxLatency).Nanoseconds()); err != nil {
		panic(fmt.Sprintf("bench: record latency %v: %v", d, err)) // every value within the bounds has a bucket
	}
}

// Count returns how many durations were recorded.
func (l *latencies) Count() int { return int(l.histogram.TotalCount()) }

// At returns the duration at a percentile, such as 99.9, or 0 if nothing was recorded.
func (l *latencies) At(percentile float64) time.Duration {
	return latency.Percentile(l.histogram, percentile)
}

// ticksPerHalf is how many percentiles are printed in each of the ranges 50 to 75, 75 to 87.5, and so on. Each range
// covers half of the distance that is left to 100.
const ticksPerHalf = 5

// text returns the histogram in milliseconds, in the format that the plotters of
// HdrHistogram (hdrhistogram.org) read.
func (l *latencies) text() []byte {
	var b bytes.Buffer
	_, _ = l.histogram.PercentilesPrint(&b, ticksPerHalf, float64(time.Millisecond)) // writes to a Buffer cannot fail
	return b.Bytes()
}

// HistogramSuffix is the file name extension of histogram files.
const HistogramSuffix = ".hgrm"

// A distribution holds one latency metric of an open loop, which is a run that sends at the fixed Options.Rate.
// For example, the metric "commit from sent" has the fileSuffix "sent-commit". For the series (benchmark variant)
// "macro zerocopy", its histogram file is "macro-zerocopy-sent-commit.hgrm".
type distribution struct {
	series             verdict.Series
	metric, fileSuffix string
	times              *latencies
}

// distributions returns the latencies that d has measured, or nil if d is not an open loop.
func (d *driver) distributions(series verdict.Series) (all []distribution) {
	for _, dist := range []distribution{
		{series, verdict.IntendedTime, "intended", d.dueToApp},
		{series, verdict.IntendedCommit, "intended-commit", d.dueToCommit},
		{series, verdict.SentTime, "sent", d.sentToApp},
		{series, verdict.SentCommit, "sent-commit", d.sentToCommit},
	} {
		if d.rate > 0 && dist.times.Count() > 0 {
			all = append(all, dist)
		}
	}
	return all
}

// mergeRunLatencies adds the histograms of the last run, s.runLatencies, to s.seriesLatencies, which sums all valid
// runs of each benchmark variant. run is the number of the last run.
// The run's own histograms are kept only as text, so that later runs do not have more live heap than earlier ones.
func (s *session) mergeRunLatencies(run int) {
	for _, dist := range s.runLatencies {
		i := slices.IndexFunc(s.seriesLatencies, func(m distribution) bool {
			return m.series == dist.series && m.metric == dist.metric
		})
		if i < 0 {
			i = len(s.seriesLatencies)
			s.seriesLatencies = append(s.seriesLatencies,
				distribution{dist.series, dist.metric, dist.fileSuffix, newLatencies()})
		}
		s.seriesLatencies[i].times.histogram.Merge(dist.times.histogram)
		dist.fileSuffix += fmt.Sprintf("-run%d", run)
		s.addHistogram(dist)
	}
}

// addHistogram stores dist as text in Options.Histograms, unless that map is nil.
func (s *session) addHistogram(dist distribution) {
	if s.options.Histograms != nil {
		file := dist.series.Scenario + "-" + url.PathEscape(dist.series.Path) + "-" + dist.fileSuffix + HistogramSuffix
		s.options.Histograms[file] = dist.times.text()
	}
}

// recordSeriesLatencies adds s.seriesLatencies to s.record, with one sample for each percentile in a histogram file.
func (s *session) recordSeriesLatencies() {
	for _, dist := range s.seriesLatencies {
		for _, step := range dist.times.histogram.CumulativeDistributionWithTicks(ticksPerHalf) {
			value := time.Duration(min(step.ValueAt, dist.times.histogram.Max()))
			s.record.Samples = append(s.record.Samples, verdict.Sample{Series: dist.series, Metric: dist.metric, At: step.Quantile, Value: value.Seconds()})
		}
		s.addHistogram(dist)
	}
}

// percentiles returns one sample of l for each percentile in at, or nil if l is empty.
func percentiles(metric string, l *latencies, at ...float64) (samples []verdict.Sample) {
	for _, percentile := range at {
		if l.Count() > 0 {
			samples = append(samples, verdict.Sample{Metric: metric, At: percentile, Value: l.At(percentile).Seconds()})
		}
	}
	return samples
}
