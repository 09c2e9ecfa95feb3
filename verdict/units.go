package verdict

import (
	"strings"

	"golang.org/x/perf/benchunit"

	"github.com/msgpath/msgpath/verdict/internal/unit"
)

// HigherIsBetter reports whether more of a metric is better, judging by its name: it is for a
// rate, except for one of errors, drops and the like.
func HigherIsBetter(metric string) bool { return unit.IsThroughput(metric) }

// HigherIsBetter is like the function, but follows the Unit lines of Go benchmark output.
func (r *Record) HigherIsBetter(metric string) bool {
	if better, declared := r.Better[metric]; declared {
		return better == "higher"
	}
	return HigherIsBetter(metric)
}

// MetricOf returns the metric under which a record keeps a unit that go test prints, or a column
// of a CSV, and the factor that converts such a value: "p99-sec" and 1e-9 for "p99-ns". Any other
// name is returned as it is.
func (run Run) MetricOf(name string) (metric string, factor float64) {
	for _, c := range columns {
		if c.metric != "" && strings.EqualFold(c.name, name) {
			if c.total {
				return c.metric, 1 / c.factor / float64(max(run.Messages, 1))
			}
			return c.metric, 1 / c.factor
		}
	}
	if strings.Contains(name, " ") {
		return name, 1
	}
	factor, tidy := benchunit.Tidy(1, name)
	if metric, percentile := metricOfUnit(tidy); percentile == 0 {
		return metric, factor
	}
	return tidy, factor
}
