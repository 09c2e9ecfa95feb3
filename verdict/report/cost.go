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

// costChart is a bar chart of one metric, such as CPU time, in one scenario. It has a bar for each path, followed by
// the path's bar in Page.Before if there is one.
type costChart struct {
	Metric, Hint string // Hint helps to read the chart, such as "lower is better"
	Bars         []bar
}

// bar shows the median (Mid) of a path's runs and their range (Low to High). After scaleToPercent, these three are
// percentages of the largest High in the chart.
type bar struct {
	Name           string // label of the bar; "before" for a bar of Page.Before
	Light          bool   // drawn in a light color, as the reference for the preceding bar
	Text, Range    string // the median and the range as text
	Low, Mid, High float64
}

// costMetrics get a chart in each scenario that has measured them. newCostCharts adds the metrics of Go benchmarks,
// such as ns/op.
var costMetrics = []string{verdict.CPUTime, verdict.Rate, verdict.Allocated, verdict.PeakHeap}

// newCostCharts returns a chart for each cost metric of the series in group. If before is not nil, each bar of run is
// followed by the bar of the same series in before.
func newCostCharts(run, before *verdict.Index, group []verdict.Series) (costs []costChart) {
	var metrics []string
	seriesByMetric := make(map[string][]verdict.Series)
	for _, series := range group {
		seriesMetrics := slices.Clone(costMetrics)
		for _, s := range run.Of(series).Samples {
			if s.At == 0 && strings.HasSuffix(s.Metric, "/op") {
				seriesMetrics = append(seriesMetrics, s.Metric)
			}
		}
		for _, metric := range distinct(seriesMetrics) {
			metrics = append(metrics, metric)
			seriesByMetric[metric] = append(seriesByMetric[metric], series)
		}
	}
	for _, metric := range distinct(metrics) {
		c := costChart{Metric: metric, Hint: "lower is better"}
		if run.HigherIsBetter(metric) {
			c.Hint = "higher is better"
		}
		for _, series := range seriesByMetric[metric] {
			for _, record := range []*verdict.Index{run, before} {
				if record == nil {
					continue
				}
				values := record.Values(series, metric, verdict.Where{})
				if len(values) == 0 {
					continue
				}
				b := bar{Name: series.Label(), Low: slices.Min(values), Mid: verdict.Median(values), High: slices.Max(values)}
				if record == before {
					b.Name, b.Light = "before", true
				}
				b.Text, b.Range = verdict.FormatValue(metric, b.Mid), verdict.FormatRange(metric, values)
				c.Bars = append(c.Bars, b)
			}
		}
		if c.scaleToPercent() {
			costs = append(costs, c)
		}
	}
	return costs
}

// scaleToPercent converts the values of all bars to percentages of the largest. It returns false if none is above 0.
func (c *costChart) scaleToPercent() bool {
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

// curve is a line chart of a metric, such as the heap size over delivered messages or a latency over percentiles. A
// position is a value on the horizontal axis, as in verdict.Sample.At.
type curve struct {
	Title, First, Last string // First and Last label the ends of the horizontal axis
	Lines              []curveLine

	metric   string // what the vertical axis shows; the axis begins at 0
	maxValue float64
}

// Top returns the label at the top of the vertical axis.
func (c curve) Top() string { return verdict.FormatValue(c.metric, c.maxValue) }

type curveLine struct {
	Name   string      // name of the path or run
	Number int         // index of the path or run; selects the color
	End    string      // text for the legend: the value at the last position, or the line's peak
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

// Color returns n for the line's CSS class, line<n>.
func (l curveLine) Color() int { return l.Number % 4 }

// newCurves returns a curve for each metric that was measured at three or more positions.
func newCurves(run *verdict.Index, group []verdict.Series) (curves []curve) {
	medians := make(map[string][]curveData) // by metric
	for i, series := range group {
		for metric, at := range mediansByPosition(run.Of(series)) {
			medians[metric] = append(medians[metric], curveData{series.Label(), i, at})
		}
	}
	for _, metric := range slices.Sorted(maps.Keys(medians)) {
		if c, ok := newCurve(metric, medians[metric]); ok {
			curves = append(curves, c)
		}
	}
	return curves
}

// curveData has the values of one metric of one series, by position.
type curveData struct {
	name    string
	index   int // index of the series in its scenario
	valueAt map[float64]float64
}

// mediansByPosition returns the values in series, indexed by metric and then by position. series must hold a single
// series. A sample with run number 0 covers all runs together; if a metric has such samples, their values are used.
// Otherwise each value is the median of the valid runs.
func mediansByPosition(series *verdict.Record) map[string]map[float64]float64 {
	valid := map[int]bool{0: true}
	hasCombined := make(map[string]bool)
	for _, run := range series.Runs {
		valid[run.Number] = run.Unusable == ""
	}
	for _, s := range series.Samples {
		hasCombined[s.Metric] = hasCombined[s.Metric] || s.Run == 0
	}
	type point struct {
		metric string
		at     float64
	}
	values := make(map[point][]float64)
	for _, s := range series.Samples {
		p := point{s.Metric, s.At}
		if valid[s.Run] && hasCombined[s.Metric] == (s.Run == 0) {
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

// newCurve returns a curve with a line for each series. It returns false if there are fewer than three positions, or
// no value is above 0.
func newCurve(metric string, all []curveData) (curve, bool) {
	var positions []float64
	maxValue := 0.0
	for _, series := range all {
		for x, v := range series.valueAt {
			positions = append(positions, x)
			maxValue = max(maxValue, v)
		}
	}
	slices.Sort(positions)
	positions = slices.Compact(positions)
	if len(positions) < 3 || maxValue == 0 {
		return curve{}, false
	}
	first, last := positions[0], positions[len(positions)-1]
	c := curve{Title: metric + " over delivered messages", First: formatCount(first), Last: formatCount(last), metric: metric, maxValue: maxValue}
	toAxis := func(at float64) float64 { return at }
	if metric != verdict.HeapBytes {
		c.Title = metric + " by percentile"
		c.First = "p" + c.First
		c.Last = "p" + c.Last
		// The scale is logarithmic, so that p90, p99 and p99.9 are equally far apart.
		toAxis = func(at float64) float64 { return -math.Log10(1 - min(at, 99.999)/100) }
	}
	for _, series := range all {
		l := curveLine{Name: series.name, Number: series.index, End: notAvailable}
		if v, ok := series.valueAt[last]; ok {
			l.End = verdict.FormatValue(metric, v)
		}
		for _, x := range slices.Sorted(maps.Keys(series.valueAt)) {
			l.Points = append(l.Points, plotter.XY{X: 100 * (toAxis(x) - toAxis(first)) / (toAxis(last) - toAxis(first)), Y: 100 * series.valueAt[x] / maxValue})
		}
		c.Lines = append(c.Lines, l)
	}
	return c, true
}
