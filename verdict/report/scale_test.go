package report

import (
	"fmt"
	"io"
	"testing"

	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/verdict"
)

// shapes lists the ways in which a record can grow. entry maps a unique id to a series, a call site and a metric.
var shapes = []struct {
	name  string
	entry func(id string) (verdict.Series, string, string)
}{
	{"rows", func(id string) (verdict.Series, string, string) { return verdict.Series{Scenario: id}, "-", "time/op" }},
	{"sites", func(id string) (verdict.Series, string, string) { return macroBaseline, id, "time/op" }},
	{"scenarios", func(id string) (verdict.Series, string, string) {
		return verdict.Series{Scenario: id, Path: "p"}, "-", "time/op"
	}},
	{"routes", func(id string) (verdict.Series, string, string) { return largeSeries(id), id, "time/op" }},
	{"disjoint", func(id string) (verdict.Series, string, string) { return verdict.Series{Scenario: id}, id, id + "/op" }},
}

func pageOfSize(n int, entry func(id string) (verdict.Series, string, string)) Page {
	var r verdict.Record
	for i := range n {
		series, site, metric := entry(fmt.Sprintf("n%06d", i))
		if i == 0 || series != r.Runs[0].Series {
			r.Runs = append(r.Runs, verdict.Run{Series: series, Number: 1, Counted: verdict.CounterEvents, Nodes: []verdict.Node{{Name: "A"}}})
			if series.Scenario == verdict.RouteScenario {
				r.Runs[i].Format = "bench"
			}
			r.Samples = append(r.Samples, verdict.Sample{Series: series, Run: 1, Metric: metric, Value: 1})
		}
		place := verdict.Place{Series: series, Node: "A", Site: site, Event: "decode"}
		r.Facts = append(r.Facts, verdict.Fact{Place: place, Run: 1, Count: 1, Bytes: 100})
		r.Lines = append(r.Lines, verdict.Line{Place: place, At: []string{"a.go:1"}})
	}
	return Page{Run: r}
}

var formats = []struct {
	name  string
	write func(io.Writer, Page) error
}{
	{"text", func(w io.Writer, p Page) error { return verdict.WriteSummary(w, p.Run, false) }},
	{"markdown", WriteMarkdown},
	{"html", WriteHTML},
}

func TestOutputGrowsLinearly(t *testing.T) {
	for _, shape := range shapes {
		for _, f := range formats {
			small, large := len(render(t, f.write, pageOfSize(16, shape.entry))), len(render(t, f.write, pageOfSize(160, shape.entry)))
			if large > 11*small {
				t.Errorf("%s as %s: ten times the input gives %d bytes after %d", shape.name, f.name, large, small)
			}
		}
	}
}

// Ten times the input should take at most 15 times as long.
func BenchmarkReport(b *testing.B) {
	testutil.Slow(b)
	for _, shape := range shapes {
		for _, f := range formats {
			for _, n := range []int{1000, 10000} {
				b.Run(fmt.Sprintf("%s/%s/n=%d", shape.name, f.name, n), func(b *testing.B) {
					p := pageOfSize(n, shape.entry)
					for b.Loop() {
						if err := f.write(io.Discard, p); err != nil {
							b.Fatal(err)
						}
					}
				})
			}
		}
	}
}
