package verdict

import (
	"regexp"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/perf/benchunit"
)

// rate matches the units of something per time: msgs/sec, MB/s, ops_per_ms, qps, Mbps.
var rate = regexp.MustCompile(`(?i)(?:/|[-_]per[-_])(?:[nuµm]?s|secs?|seconds?|min|minute|h|hr|hour)$|(?:^|[-_])(?:[kmg]?bps|[qrtf]ps|iops|[kmg]?hz)$`)

// HigherIsBetter reports whether more of a metric is better, judging by its name: it is for a rate.
func HigherIsBetter(metric string) bool { return rate.MatchString(metric) }

// HigherIsBetter is like the function, but follows the Unit lines of Go benchmark output.
func (r *Record) HigherIsBetter(metric string) bool {
	if better, declared := r.Better[metric]; declared {
		return better == "higher"
	}
	return HigherIsBetter(metric)
}

// InSeconds reports whether a record keeps the values of a metric in seconds.
func InSeconds(metric string) bool {
	numerator, _, _ := strings.Cut(strings.TrimPrefix(metric, "A/A"), "/")
	words := strings.FieldsFunc(numerator, func(c rune) bool { return !unicode.IsLetter(c) })
	has := func(some ...string) bool {
		return slices.ContainsFunc(words, func(word string) bool { return slices.Contains(some, word) })
	}
	// Of a benchmark's own units, only ns are converted.
	return has("sec") || has("time", "latency", "commit") && !has("ms", "us", "µs", "ns")
}

// MetricOf returns the metric under which a record keeps a unit that go test prints, or a column
// of a CSV, and the factor that converts such a value: "p99-sec" and 1e-9 for "p99-ns". Any other
// name is returned as it is.
func (run Run) MetricOf(unit string) (metric string, factor float64) {
	for _, c := range columns {
		if c.metric != "" && strings.EqualFold(c.name, unit) {
			if c.total {
				return c.metric, 1 / c.factor / float64(max(run.Messages, 1))
			}
			return c.metric, 1 / c.factor
		}
	}
	if strings.Contains(unit, " ") {
		return unit, 1
	}
	factor, tidy := benchunit.Tidy(1, unit)
	if metric, percentile := metricOfUnit(tidy); percentile == 0 {
		return metric, factor
	}
	return tidy, factor
}
