package evidence_test

import (
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
	"github.com/msgpath/msgpath/verdict/gate"
)

// recordOfSize returns a record with the given numbers of series and sites, and count decodes at each site.
func recordOfSize(series, sites int, count float64) (r verdict.Record) {
	for i := range series {
		s := verdict.Series{Scenario: fmt.Sprint("Case", i)}
		r.Runs = append(r.Runs, verdict.Run{Series: s, Number: 1, Counted: []string{"decode"}, Nodes: []verdict.Node{{Name: "A", Role: verdict.RoleAll}}})
		for _, metric := range []string{"time/op", "allocations/op"} {
			r.Samples = append(r.Samples, verdict.Sample{Series: s, Run: 1, Metric: metric, Value: count})
		}
		for j := range sites {
			place := verdict.Place{Series: s, Node: "A", Site: fmt.Sprint("relay.site", j), Event: "decode"}
			r.Facts = append(r.Facts, verdict.Fact{Place: place, Run: 1, Count: count, Bytes: 100})
			r.Lines = append(r.Lines, verdict.Line{Place: place, At: []string{fmt.Sprint("relay.go:", j+1)}})
			if i == 0 {
				r.Sites = append(r.Sites, place.Site)
			}
		}
	}
	return r
}

// BenchmarkScale judges and prints records in which every count rose. Ten times the rows or
// sites should take at most 15 times as long.
func BenchmarkScale(b *testing.B) {
	testutil.Slow(b)
	for _, size := range [][2]int{{2000, 1}, {20000, 1}, {1, 2000}, {1, 20000}} {
		before, after := recordOfSize(size[0], size[1], 1), recordOfSize(size[0], size[1], 2)
		run := func(name string, do func() error) {
			b.Run(fmt.Sprintf("%s/rows=%d/sites=%d", name, size[0], size[1]), func(b *testing.B) {
				for b.Loop() {
					if err := do(); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
		run("diff", func() error {
			r := diff.Compare(before, after, diff.Options{})
			return errors.Join(diff.WriteText(io.Discard, r), diff.WriteCSV(io.Discard, r))
		})
		run("gate", func() error {
			text := append(must(gate.Init(before)), "  - {site: '*', metric: decodes/msg, change: 0%}\n"...)
			return gate.WriteText(io.Discard, gate.Judge([]gate.Budget{must(gate.Parse("budget", text))}, after, &before))
		})
		run("tables", func() error {
			return errors.Join(verdict.WriteSummary(io.Discard, after, false), verdict.WriteCounts(io.Discard, after, false))
		})
	}
}

// BenchmarkScaleOneSeries has the same goal as BenchmarkScale, for rows that all belong to one series.
func BenchmarkScaleOneSeries(b *testing.B) {
	testutil.Slow(b)
	for name, line := range map[string]string{
		"runs":   "BenchmarkA 1 %d ns/op 1 decodes/op\n",
		"silent": "BenchmarkA 1 %d ns/op 0 decodes/op\n",
		"nodes":  "macro zerocopy n%d relay.in decode 1.000 5.000\n",
	} {
		for _, rows := range []int{400, 4000} {
			text := []byte("#\n")
			for i := range rows {
				text = fmt.Appendf(text, line, 1+i)
			}
			r := must(verdict.Read(text))
			b.Run(fmt.Sprintf("%s=%d", name, rows), func(b *testing.B) {
				for b.Loop() {
					diff.Compare(r, r, diff.Options{})
				}
			})
		}
	}
}
