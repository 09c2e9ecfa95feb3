package report

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"gonum.org/v1/plot/plotter"

	"github.com/msgpath/msgpath/verdict"
)

const notAvailable = "n/a"

// cost is one metric of a scenario: a bar for each path, and for each path before.
type cost struct {
	Metric, Hint string
	Bars         []bar
}

// bar is the median of a path's runs with the range of all of them. Its lengths are
// percentages of the longest range in its cost.
type bar struct {
	Name           string // "before" for the record before
	Light          bool   // for what the bar above it is compared with
	Text, Range    string
	Low, Mid, High float64
}

// costMetrics are drawn where a scenario has them. A Go benchmark has metrics of its own.
var costMetrics = []string{verdict.CPUTime, verdict.Rate, verdict.Allocated, verdict.PeakHeap}

// newCosts returns the bars of some series. Below the bar of the run is the bar of before.
func newCosts(run, before *verdict.Index, all []verdict.Series) (costs []cost) {
	var metrics []string
	having := make(map[string][]verdict.Series)
	for _, series := range all {
		own := slices.Clone(costMetrics)
		for _, s := range run.Of(series).Samples {
			if s.At == 0 && strings.HasSuffix(s.Metric, "/op") {
				own = append(own, s.Metric)
			}
		}
		for _, metric := range distinct(own) {
			metrics, having[metric] = append(metrics, metric), append(having[metric], series)
		}
	}
	for _, metric := range distinct(metrics) {
		c := cost{Metric: metric, Hint: "lower is better"}
		if run.HigherIsBetter(metric) {
			c.Hint = "higher is better"
		}
		for _, series := range having[metric] {
			for _, side := range []*verdict.Index{run, before} {
				if side == nil {
					continue
				}
				values := side.Values(series, metric, verdict.Where{})
				if len(values) == 0 {
					continue
				}
				b := bar{Name: series.Label(), Low: slices.Min(values), Mid: verdict.Median(values), High: slices.Max(values)}
				if side == before {
					b.Name, b.Light = "before", true
				}
				b.Text, b.Range = verdict.FormatValue(metric, b.Mid), verdict.FormatRange(metric, values)
				c.Bars = append(c.Bars, b)
			}
		}
		if c.scale() {
			costs = append(costs, c)
		}
	}
	return costs
}

// scale makes percentages of the values of all bars. It returns false if no bar has a length.
func (c *cost) scale() bool {
	longest := 0.0
	for _, b := range c.Bars {
		longest = max(longest, b.High)
	}
	if longest <= 0 {
		return false
	}
	for i := range c.Bars {
		for _, v := range []*float64{&c.Bars[i].Low, &c.Bars[i].Mid, &c.Bars[i].High} {
			*v = math.Round(1000**v/longest) / 10
		}
	}
	return true
}

// curve is a metric over its position: the heap over delivered messages, or a latency over
// percentiles.
type curve struct {
	Title, First, Last string // the ends of the horizontal axis
	Lines              []curveLine

	metric string  // of the vertical axis, which begins at 0
	top    float64 // the largest value
}

// Top returns the label of the vertical axis's end.
func (c curve) Top() string { return verdict.FormatValue(c.metric, c.top) }

type curveLine struct {
	Name   string      // of a path or a run
	Number int         // of the path or run, from 0
	End    string      // value at the last position, or another that sums up the line
	Points plotter.XYs // from 0 to 100 on both axes
}

// Polyline returns the points for SVG, where 0 is at the top.
func (l curveLine) Polyline() string {
	var points strings.Builder
	for _, p := range l.Points {
		fmt.Fprintf(&points, "%.1f,%.1f ", p.X, 100-p.Y)
	}
	return points.String()
}

// Color returns which color of the style sheet the line has.
func (l curveLine) Color() int { return l.Number % 4 }

// newCurves draws each metric that was measured at three positions or more: of all runs
// together where the record has that, else the median of the runs.
func newCurves(run *verdict.Index, all []verdict.Series) (curves []curve) {
	medians := make(map[string][]positions) // by metric
	for i, series := range all {
		for metric, at := range mediansByPosition(run.Of(series)) {
			medians[metric] = append(medians[metric], positions{series.Label(), i, at})
		}
	}
	for _, metric := range slices.Sorted(maps.Keys(medians)) {
		if c, ok := newCurve(metric, medians[metric]); ok {
			curves = append(curves, c)
		}
	}
	return curves
}

// positions has one metric of one series at each position.
type positions struct {
	name   string
	number int // of the series in its scenario
	at     map[float64]float64
}

// mediansByPosition returns the values of a record with one series, by metric and position.
func mediansByPosition(series *verdict.Record) map[string]map[float64]float64 {
	valid, together := map[int]bool{0: true}, make(map[string]bool)
	for _, run := range series.Runs {
		valid[run.Number] = run.Unusable == ""
	}
	for _, s := range series.Samples {
		together[s.Metric] = together[s.Metric] || s.Run == 0
	}
	type point struct {
		metric string
		at     float64
	}
	values := make(map[point][]float64)
	for _, s := range series.Samples {
		if p := (point{s.Metric, s.At}); valid[s.Run] && together[s.Metric] == (s.Run == 0) {
			values[p] = append(values[p], s.Value)
		}
	}
	medians := make(map[string]map[float64]float64)
	for p, v := range values {
		if medians[p.metric] == nil {
			medians[p.metric] = make(map[float64]float64)
		}
		medians[p.metric][p.at] = verdict.Median(v)
	}
	return medians
}

// newCurve returns false for fewer than three positions, or no value above 0.
func newCurve(metric string, all []positions) (curve, bool) {
	var at []float64
	top := 0.0
	for _, series := range all {
		for x, v := range series.at {
			at, top = append(at, x), max(top, v)
		}
	}
	slices.Sort(at)
	if at = slices.Compact(at); len(at) < 3 || top == 0 {
		return curve{}, false
	}
	first, last := at[0], at[len(at)-1]
	c := curve{Title: metric + " over delivered messages", First: number(first), Last: number(last), metric: metric, top: top}
	across := func(at float64) float64 { return at }
	if metric != verdict.HeapBytes {
		c.Title, c.First, c.Last = metric+" by percentile", "p"+c.First, "p"+c.Last
		across = func(at float64) float64 { return -math.Log10(1 - min(at, 99.999)/100) } // 90, 99 and 99.9 are equally far apart
	}
	for _, series := range all {
		l := curveLine{Name: series.name, Number: series.number, End: notAvailable}
		if v, ok := series.at[last]; ok {
			l.End = verdict.FormatValue(metric, v)
		}
		for _, x := range slices.Sorted(maps.Keys(series.at)) {
			l.Points = append(l.Points, plotter.XY{X: 100 * (across(x) - across(first)) / (across(last) - across(first)), Y: 100 * series.at[x] / top})
		}
		c.Lines = append(c.Lines, l)
	}
	return c, true
}
