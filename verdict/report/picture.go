package report

import (
	"bytes"
	"errors"
	"fmt"
	"image/color"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgsvg"

	"github.com/msgpath/msgpath/verdict"
)

// Colors of the SVG pictures, which have a white background in every theme.
var (
	foreground = color.RGBA{0x15, 0x19, 0x1e, 255}
	nodeColors = []color.RGBA{{0xb9, 0xd7, 0xf2, 255}, {0x0a, 0x62, 0xa3, 255}, {0x0b, 0x6f, 0x62, 255}}
	lineStyles = []draw.LineStyle{
		{Color: color.RGBA{0x0a, 0x62, 0xa3, 255}, Width: 1.5},
		{Color: color.RGBA{0xac, 0x4a, 0x00, 255}, Width: 1.5, Dashes: []vg.Length{6, 2}},
		{Color: color.RGBA{0x0b, 0x6f, 0x62, 255}, Width: 1.5, Dashes: []vg.Length{2, 2}},
		{Color: color.RGBA{0x71, 0x3c, 0x96, 255}, Width: 1.5, Dashes: []vg.Length{9, 2, 2, 2}},
	}
	nodeTextColors = []color.RGBA{foreground, {255, 255, 255, 255}, {255, 255, 255, 255}}
)

// WritePictures writes SVG charts into dir:
//
//   - counts.svg: the decodes, hashes and copies per message of each path
//   - throughput.svg: the messages per second of each path
//   - mesh.svg, for a mesh: the CPU time spent on the first copy of a message and on its duplicates
//   - for a delivery report, one chart for each section with curves or bars
//
// A chart for which the run has no figures is left out. It is an error if none remains.
func WritePictures(dir string, p Page) error {
	if p.IsDelivery() {
		var errs []error
		for _, s := range newView(p).Sections {
			var plots []*plot.Plot
			for _, c := range s.Curves {
				plots = append(plots, drawCurve(c))
			}
			for _, c := range s.Costs {
				plots = append(plots, drawCostChart(c))
			}
			if s.Picture != "" {
				errs = append(errs, writePicture(dir, s.Picture+".svg", 1, plots))
			}
		}
		return errors.Join(errs...)
	}
	r := p.Run.Index()
	var counts, throughput []*plot.Plot
	for _, s := range newView(p).Scenarios {
		if counts == nil {
			counts = drawCounts(s)
		}
		if p := drawRates(r, s); p != nil {
			throughput = append(throughput, p)
		}
	}
	if len(counts)+len(throughput) == 0 {
		return errors.New("report: draw charts: no run was counted or timed")
	}
	var mesh []*plot.Plot
	if s := newMeshSplit(r); s != nil {
		mesh = append(mesh, s.draw())
	}
	plotsPerRow := len(counts)
	if plotsPerRow > maxCharts {
		plotsPerRow = 2
	}
	return errors.Join(writePicture(dir, "counts.svg", plotsPerRow, counts), writePicture(dir, "throughput.svg", len(throughput), throughput),
		writePicture(dir, splitPictureFile, 1, mesh))
}

// maxCharts is the maximum number of charts in counts.svg. newTracedChartRow also stops adding charts without a change
// once a row has this many.
const maxCharts = 3

// drawCounts draws the first maxCharts charts of a scenario, and a legend if it has several nodes. It returns nil if no
// event happened.
func drawCounts(s scenario) (plots []*plot.Plot) {
	happened := false
	for _, c := range s.Charts[:min(maxCharts, len(s.Charts))] {
		if slices.ContainsFunc(c.Stacks, func(s stack) bool { return s.Total != notAvailable }) {
			plots = append(plots, drawChart(c, s.Name))
		}
		happened = happened || slices.ContainsFunc(c.Stacks, func(s stack) bool { return len(s.Segments) > 0 })
	}
	if !happened {
		return nil
	}
	if len(s.Nodes) > 0 {
		plots = append(plots, drawLegend(s))
	}
	return plots
}

// drawLegend draws the names and roles of the nodes that have a color of their own.
func drawLegend(s scenario) *plot.Plot {
	verbs := map[string]string{verdict.RolePublisher: " publishes", verdict.RoleReceiver: " receives"}
	p := plot.New()
	p.HideAxes()
	setLegendStyle(&p.Legend, 11)
	p.Legend.Left = true
	p.Legend.XOffs = panelWidth / 8
	p.Legend.YOffs = -panelHeight / 3
	for i, n := range s.Nodes[:min(len(s.Nodes), len(nodeColors))] {
		p.Legend.Add(truncateToBar(n.Name, p.Legend.TextStyle, 3)+verbs[n.Role], &plotter.Polygon{Color: nodeColors[i]})
	}
	if s.Meaning != "" { // only scenarios of msgpath's own relay have a Meaning
		p.Legend.Add("")
		p.Legend.Add("Copies in the transport are not counted.")
	}
	return p
}

func setLegendStyle(l *plot.Legend, size vg.Length) {
	l.Top = true
	l.ThumbnailWidth = 16
	l.Padding = 3
	l.TextStyle = textStyle(size, foreground)
	l.TextStyle.XAlign, l.TextStyle.YAlign = draw.XLeft, draw.YBottom // the legend moves the text itself
}

// drawChart draws a bar for each path, stacked by node and call site.
func drawChart(c chart, scenario string) *plot.Plot {
	type place struct {
		node, site string
		color      int
	}
	var places []place
	var paths []string
	for _, s := range c.Stacks {
		paths = append(paths, s.Path)
		for _, part := range s.Segments {
			if at := (place{part.Node, part.Site, part.Color()}); !slices.Contains(places, at) {
				places = append(places, at)
			}
		}
	}
	// Sort in reverse, because the bars are stacked from the bottom up.
	slices.SortFunc(places, func(a, b place) int { return strings.Compare(b.node+b.site, a.node+a.site) })
	p := newPlot(c.Title+" per message, "+scenario, paths, c.Most)
	heights := make([]float64, len(paths))
	var below *plotter.BarChart
	for _, at := range places {
		bars := &plotter.BarChart{Values: make(plotter.Values, len(paths)), Width: barWidth(len(paths)), Color: nodeColors[at.color]}
		bars.LineStyle = draw.LineStyle{Color: color.White, Width: 1}
		if below != nil {
			bars.StackOn(below)
		}
		below = bars
		p.Add(bars)
		for x, s := range c.Stacks {
			for _, part := range s.Segments {
				if part.Node == at.node && part.Site == at.site {
					bars.Values[x] = part.Count
					style := textStyle(8.5, nodeTextColors[at.color])
					addText(p, x, heights[x]+part.Count/2, truncateToBar(part.Label(), style, len(paths)), style)
					heights[x] += part.Count
				}
			}
		}
	}
	for x, s := range c.Stacks {
		addText(p, x, heights[x]+0.05*p.Y.Max, s.Total, textStyle(11, foreground))
	}
	return p
}

// drawRates draws the median of messages/s of each path, with the range of all runs. It
// returns nil if the scenario has not measured that rate.
func drawRates(r *verdict.Index, s scenario) *plot.Plot {
	var paths []string
	bars := &plotter.BarChart{Color: nodeColors[0]}
	ranges := &plotter.YErrorBars{LineStyle: draw.LineStyle{Color: foreground, Width: 1.25}, CapWidth: 5}
	maxRate := 0.0
	for _, series := range s.timedSeries {
		if values := r.Values(series, verdict.Rate, verdict.Where{}); len(values) > 0 {
			median, low, high := verdict.Median(values), slices.Min(values), slices.Max(values)
			ranges.XYs = append(ranges.XYs, plotter.XY{X: float64(len(paths)), Y: median})
			ranges.YErrors = append(ranges.YErrors, struct{ Low, High float64 }{median - low, high - median})
			paths = append(paths, series.Label())
			bars.Values = append(bars.Values, median)
			maxRate = max(maxRate, high)
		}
	}
	if len(paths) == 0 {
		return nil
	}
	p := newPlot("Messages/s, "+s.Name+": median and range", paths, maxRate)
	bars.Width = barWidth(len(paths))
	p.Add(bars, ranges)
	for x, median := range bars.Values {
		addText(p, x, median+ranges.YErrors[x].High+0.06*p.Y.Max, verdict.FormatValue(verdict.Rate, median), textStyle(11, foreground))
	}
	return p
}

// drawCurve draws the lines of c. The horizontal axis is extended to the right, so that the legend covers no line.
func drawCurve(c curve) *plot.Plot {
	p := newPlot(c.Title, []string{""}, 100)
	p.X.Min = 0
	p.X.Max = 150
	p.Y.Max = 105
	p.X.Tick.Marker = plot.ConstantTicks{{Value: 0, Label: c.First}, {Value: 100, Label: c.Last}}
	addValueAxis(p, c)
	setLegendStyle(&p.Legend, 10)
	for _, l := range c.Lines {
		line := &plotter.Line{XYs: l.Points, LineStyle: lineStyles[l.Color()]}
		p.Add(line)
		p.Legend.Add(l.Name+" "+l.End, line)
	}
	return p
}

// addValueAxis gives the plot of a curve a vertical axis with round values, and a grid line at each.
func addValueAxis(p *plot.Plot, c curve) {
	const width = 44 // the same for every curve, so that the curves of a picture line up
	axisLine := draw.LineStyle{Color: foreground, Width: 0.5}
	gridLine := draw.LineStyle{Color: color.Gray{0xdd}, Width: 0.5}
	p.Y.LineStyle = axisLine
	p.Y.Tick.LineStyle = axisLine
	p.Y.Tick.Length = 3
	p.Y.Tick.Label = textStyle(10, foreground)
	p.Y.Tick.Label.XAlign = draw.XRight

	var ticks plot.ConstantTicks
	var widest vg.Length
	step := roundStep(c.maxValue)
	for i := 0.0; step > 0 && i*step <= c.maxValue; i++ {
		tick := plot.Tick{Value: 100 * i * step / c.maxValue, Label: verdict.FormatValue(c.metric, i*step)}
		if i == 0 {
			tick.Label = "0" // a label such as "0 s" would seem to belong to the horizontal axis
		}
		ticks = append(ticks, tick)
		widest = max(widest, p.Y.Tick.Label.Width(tick.Label))
		p.Add(&plotter.Line{XYs: plotter.XYs{{X: 0, Y: tick.Value}, {X: 100, Y: tick.Value}}, LineStyle: gridLine})
	}
	p.Y.Tick.Marker = ticks
	p.Y.Label.Text = " " // an axis without a label has no padding
	p.Y.Label.TextStyle = textStyle(1, foreground)
	p.Y.Label.Padding = max(0, width-widest)
}

// roundStep returns 1, 2 or 5 times a power of ten, such that two to four steps fit below top.
func roundStep(top float64) float64 {
	power := math.Pow(10, math.Floor(math.Log10(top/2)))
	for _, factor := range []float64{5, 2} {
		if factor*power <= top/2 {
			return factor * power
		}
	}
	return power
}

// drawCostChart draws the bars of c. A light bar is drawn to the left of the bar for which it is the reference.
func drawCostChart(c costChart) *plot.Plot {
	var names []string
	title := c.Metric
	for i, b := range c.Bars {
		if !b.Light {
			names = append(names, b.Name)
		} else if i == 1 {
			title += " (light: " + b.Name + ")"
		}
	}
	p := newPlot(title, names, 100)
	p.NominalX(names...) // restore the names that newPlot truncated, because this picture is wide
	p.Y.Padding = 0
	x := -1.0
	shift := 0.0
	if len(names) < len(c.Bars) {
		shift = 0.2
	}
	for _, b := range c.Bars {
		fill, at := nodeColors[0], x-shift
		if !b.Light {
			x++
			fill, at = nodeColors[1], x+shift
		}
		p.Add(&plotter.BarChart{Values: plotter.Values{b.Mid}, XMin: at, Width: 30, Color: fill})
		p.Add(&plotter.Labels{XYs: plotter.XYs{{X: at, Y: b.Mid + 8}}, Labels: []string{b.Text}, TextStyle: []draw.TextStyle{textStyle(8.5, foreground)}})
	}
	return p
}

func addText(p *plot.Plot, x int, y float64, text string, style draw.TextStyle) {
	p.Add(&plotter.Labels{XYs: plotter.XYs{{X: float64(x), Y: y}}, Labels: []string{text}, TextStyle: []draw.TextStyle{style}})
}

// Sizes in points.
const panelWidth, panelHeight, margin = 312, 216, 10

func barWidth(bars int) vg.Length { return vg.Length(panelWidth-2*margin)/vg.Length(bars) - 5 }

// truncateToBar shortens text to the width of one bar in a plot with the given number of bars.
func truncateToBar(text string, style draw.TextStyle, bars int) string {
	short := []rune(text)
	for len(short) > 0 && style.Width(text) > barWidth(bars) {
		short = short[:len(short)-1]
		text = string(short) + "…"
	}
	return text
}

func textStyle(size vg.Length, c color.Color) draw.TextStyle {
	return draw.TextStyle{
		Color: c, Font: font.From(font.Font{Typeface: "Liberation", Variant: "Sans"}, size),
		XAlign: draw.XCenter, YAlign: draw.YCenter, Handler: plot.DefaultTextHandler,
	}
}

// newPlot returns an empty plot without a vertical axis: each bar has its value as text.
func newPlot(title string, paths []string, maxValue float64) *plot.Plot {
	p := plot.New()
	p.Title.Text = truncateToBar(title, textStyle(11, foreground), 1)
	p.Title.TextStyle = textStyle(11, foreground)
	p.Title.Padding = 6
	p.Title.TextStyle.YAlign = draw.YTop
	p.HideY()
	p.X.Tick.Label = textStyle(10, foreground)
	p.X.Tick.Label.YAlign = draw.YTop
	names := make([]string, len(paths))
	for i, path := range paths {
		names[i] = truncateToBar(path, textStyle(10, foreground), len(paths))
	}
	p.NominalX(names...)
	p.X.Min, p.X.Max = -0.5, float64(len(paths))-0.5
	p.X.Padding, p.Y.Padding = 3, 0
	p.Y.Min, p.Y.Max = 0, 1.15*maxValue
	return p
}

// writePicture writes the plots as one SVG file. If plotsPerRow is 1, each plot is wider and flatter. It writes no file
// if there are no plots.
func writePicture(dir, name string, plotsPerRow int, plots []*plot.Plot) error {
	if len(plots) == 0 {
		return nil
	}
	width, height := vg.Length(panelWidth), vg.Length(panelHeight)
	if plotsPerRow == 1 {
		width, height = 2*panelWidth, panelHeight*2/3
	}
	rows := (len(plots) + plotsPerRow - 1) / plotsPerRow
	canvas := vgsvg.New(width*vg.Length(plotsPerRow), height*vg.Length(rows))
	whole := draw.New(canvas)
	whole.SetColor(color.White)
	whole.Fill(whole.Rectangle.Path())
	for i, p := range plots {
		left, top := width*vg.Length(i%plotsPerRow), whole.Max.Y-height*vg.Length(i/plotsPerRow)
		p.Draw(draw.Crop(whole, left+margin, left+width-margin-whole.Max.X, top-height+margin, top-margin-whole.Max.Y))
	}
	var out bytes.Buffer
	if _, err := canvas.WriteTo(&out); err != nil {
		return fmt.Errorf("report: draw %s: %w", name, err)
	}
	svg := strings.ReplaceAll(out.String(), "font-family:Liberation Sans;", "font-family:Liberation Sans,Arial,Helvetica,sans-serif;")
	svg = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && r != '\n' && r != '\t' || r == '\uFFFE' || r == '\uFFFF' {
			return unicode.ReplacementChar // XML does not allow these characters
		}
		return r
	}, svg)
	if err := os.WriteFile(filepath.Join(dir, name), []byte(svg), 0o644); err != nil {
		return fmt.Errorf("report: write chart: %w", err)
	}
	return nil
}
