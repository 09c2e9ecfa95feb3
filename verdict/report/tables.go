package report

import (
	"maps"
	"slices"

	"github.com/msgpath/msgpath/verdict"
)

// maxColumns is how many series a table shows side by side. If each series has call sites or metrics of its own, it
// adds rows as well as a column, so without this limit the table's size would be quadratic in the number of series.
const maxColumns = 8

// grid is a table with a name in the first column of each row.
type grid struct {
	Caption string
	Head    []string
	Rows    [][]string
}

// newRatioTables returns a table of the ratios with goals, then one of the other ratios. It omits an empty table.
func newRatioTables(ratios []verdict.JudgedRatio) (grids []grid) {
	compared, goals := verdict.RatioTables(ratios)
	grids = []grid{{"Goals", goals[0], goals[1:]}, {"Ratios of runs that were interleaved", compared[0], compared[1:]}}
	return slices.DeleteFunc(grids, func(g grid) bool { return len(g.Rows) == 0 })
}

// newEnvironmentTables returns tables of the environment and the settings, without empty values.
func newEnvironmentTables(run *verdict.Record) (grids []grid) {
	for _, source := range []struct {
		caption string
		values  map[string]string
	}{{"Environment", run.Environment}, {"Settings", run.Settings}} {
		g := grid{Caption: source.caption, Head: []string{"name", "value"}}
		for _, name := range slices.Sorted(maps.Keys(source.values)) {
			if value := source.values[name]; value != "" {
				g.Rows = append(g.Rows, []string{name, value})
			}
		}
		if len(g.Rows) > 0 {
			grids = append(grids, g)
		}
	}
	return grids
}

// newFiguresTable returns a table with a row for each metric and a column for each series of group. A cell has the
// median and, in parentheses, the range of all runs.
func newFiguresTable(run *verdict.Index, scenario string, group []verdict.Series) grid {
	g := grid{Caption: "Medians in " + scenario + ", with the range of all runs", Head: []string{"metric"}}
	metrics := append(verdict.ExactMetrics(), verdict.Rate, verdict.Unexplained)
	for _, series := range group {
		g.Head = append(g.Head, series.Label())
		for _, s := range run.Of(series).Samples {
			switch {
			case s.Run == 0 || s.Metric == verdict.HeapBytes: // drawn as curves
			case s.At != 0:
				metrics = append(metrics, s.Metric+" p"+formatCount(s.At))
			default:
				metrics = append(metrics, s.Metric)
			}
		}
	}
	for _, metric := range distinct(metrics) {
		row := []string{metric}
		known := false
		for _, series := range group {
			values := run.Values(series, metric, verdict.Where{})
			cell := verdict.FormatValue(metric, verdict.Median(values))
			if valueRange := verdict.FormatRange(metric, values); valueRange != "" {
				cell += " (" + valueRange + ")"
			}
			row = append(row, cell)
			known = known || len(values) > 0
		}
		if known {
			g.Rows = append(g.Rows, row)
		}
	}
	return g
}

// distinct removes repeated names in place and keeps the order.
func distinct(names []string) []string {
	seen := make(map[string]bool)
	return slices.DeleteFunc(names, func(name string) bool {
		repeated := seen[name]
		seen[name] = true
		return repeated
	})
}
