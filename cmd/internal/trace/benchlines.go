package trace

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/msgpath/msgpath/internal/judge/event"
	"github.com/msgpath/msgpath/internal/judge/rule"
	"github.com/msgpath/msgpath/internal/text/escape"
	"github.com/msgpath/msgpath/verdict"
)

// WriteBenchmarks writes a Go benchmark line for each valid run of a trace, for benchstat. Each message counts as one
// op. A run without a number of messages is written as a single op with the run's totals.
func WriteBenchmarks(w io.Writer, r verdict.Record) error {
	var text strings.Builder
	for _, line := range [][2]string{{"goos", r.Environment["goos"]}, {"goarch", r.Environment["goarch"]}, {"pkg", strings.TrimSuffix(r.Settings["program"], ".test")}} {
		if line[1] != "" {
			fmt.Fprintf(&text, "%s: %s\n", line[0], escape.Line(line[1]))
		}
	}
	metrics := verdict.ExactMetrics()
	unit := strings.NewReplacer(" bytes/msg", "-B/op", "/msg", "/op", " ", "-") // the units that counterstest uses
	for _, run := range r.Runs {
		if run.Unusable != "" {
			continue
		}
		count, bytes := make(map[string]float64), make(map[string]float64)
		sizeUnknown := make(map[string]bool)
		for _, c := range r.Chains {
			if c.Series == run.Series && c.Run == run.Number {
				count[c.Event] += c.Count
				bytes[c.Event] += c.Bytes
				sizeUnknown[c.Event] = sizeUnknown[c.Event] || rule.IsUnsized(event.Of(c.Event), c.Count, c.Bytes)
			}
		}
		name := run.Path
		if run.Unit != verdict.UnitIteration {
			first, size := utf8.DecodeRuneInString(run.Scenario)
			name = string(unicode.ToUpper(first)) + run.Scenario[size:] + "/" + run.Path
		}
		fmt.Fprintf(&text, "Benchmark%s\t%d", name, cmp.Or(run.Messages, 1))
		for i, event := range verdict.Events {
			if slices.Contains(run.Counted, event) && (count[event] > 0 || slices.Contains(verdict.CounterEvents, event)) {
				fmt.Fprintf(&text, "\t%.6g %s", count[event], unit.Replace(metrics[i]))
				if !sizeUnknown[event] {
					fmt.Fprintf(&text, "\t%.0f %s", bytes[event], unit.Replace(metrics[len(verdict.Events)+i]))
				}
			}
		}
		text.WriteString("\n")
	}
	_, err := io.WriteString(w, text.String())
	return err
}
