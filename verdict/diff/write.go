package diff

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/jedib0t/go-pretty/v6/text"

	"github.com/msgpath/msgpath/internal/escape"
	"github.com/msgpath/msgpath/verdict"
)

// WriteText writes r for a terminal of 100 columns. Its first word is the verdict.
func WriteText(w io.Writer, r Result) error {
	var out strings.Builder
	for _, line := range r.lines() {
		out.WriteString(verdict.Wrap(line[0]+": ", strings.Repeat(" ", len(line[0])+2), line[1]))
	}
	for _, table := range r.tables(false) {
		out.WriteString("\n" + table)
	}
	return write(w, out.String())
}

// WriteMarkdown writes r for a pull request, with its tables folded.
func WriteMarkdown(w io.Writer, r Result) error {
	var out strings.Builder
	for _, line := range r.lines() {
		fmt.Fprintf(&out, "- **%s**: %s\n", line[0], verdict.EscapeMarkdown(strings.Join(strings.Fields(line[1]), " ")))
	}
	if tables := r.tables(true); len(tables) > 0 {
		fmt.Fprintf(&out, "\n<details><summary>Times</summary>\n\n%s\n</details>\n", strings.Join(tables, "\n"))
	}
	return write(w, out.String())
}

// WriteCSV writes a line for each problem, each place that changed and each metric. Values
// are for each message, in seconds and bytes.
func WriteCSV(w io.Writer, r Result) error {
	var out strings.Builder
	lines := csv.NewWriter(&out)
	number := func(v float64) string { return strconv.FormatFloat(v, 'g', 9, 64) }
	rows := [][]string{{"verdict", "scenario", "path", "node", "site", "metric", "before", "after", "explanation"}}
	for _, p := range r.Problems {
		rows = append(rows, []string{verdictOf(p.Exit), "", "", "", "", "", "", "", p.Sentence})
	}
	for _, c := range r.Causes {
		for _, p := range c.Places {
			metric, before, after := p.Event, p.Before, p.After
			if before == after {
				metric, before, after = p.Event+" bytes", p.BytesBefore, p.BytesAfter
			}
			rows = append(rows, []string{c.verdict(), p.Scenario, p.Path, p.Node, p.Site, metric, number(before), number(after), c.Sentence})
		}
	}
	for _, t := range slices.Concat(r.Times, r.Others) {
		rows = append(rows, []string{t.Answer, t.Scenario, t.Path, "", "", t.Metric, number(t.Before), number(t.After), t.Reason})
	}
	if err := lines.WriteAll(escape.Cells(rows)); err != nil {
		return fmt.Errorf("diff: write result: %w", err)
	}
	return write(w, out.String())
}

// WriteJSON writes r as it is.
func WriteJSON(w io.Writer, r Result) error {
	document, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return fmt.Errorf("diff: write result: %w", err)
	}
	return write(w, escape.JSON(string(document))+"\n")
}

func write(w io.Writer, document string) error {
	if _, err := io.WriteString(w, document); err != nil {
		return fmt.Errorf("diff: write result: %w", err)
	}
	return nil
}

// lines returns the answer as pairs of a verdict and a sentence: why a run proves nothing,
// what got worse, what vanished, what got better, and how much is equal.
func (r Result) lines() (all [][2]string) {
	for _, c := range r.Causes {
		all = append(all, [2]string{c.verdict(), c.Sentence})
	}
	for _, p := range r.Problems {
		all = append(all, [2]string{verdictOf(p.Exit), p.Sentence})
	}
	order := []string{"UNUSABLE", "NOTHING COMPARED", "WORSE", "BETTER"}
	slices.SortStableFunc(all, func(a, b [2]string) int { return slices.Index(order, a[0]) - slices.Index(order, b[0]) })
	same := "nothing was counted, and times do not fail the comparison"
	if r.Equal > 0 {
		same = fmt.Sprintf("all counts of decodes, hashes, encodes and copies (%d)", r.Equal)
	}
	if r.Equal > 0 && r.Equal == r.Effects {
		same = fmt.Sprintf("all counts of effects per message (%d)", r.Equal)
	}
	if len(r.Causes) > 0 {
		same = strings.Replace(same, "all", "all other", 1)
	}
	if r.Equal > 0 || len(all) == 0 {
		all = append(all, [2]string{"SAME", same})
	}
	for _, note := range r.Notes {
		all = append(all, [2]string{"Note", note})
	}
	return all
}

func (c Cause) verdict() string {
	if c.Better {
		return "BETTER"
	}
	return "WORSE"
}

// tables returns a table with the judged metric of each series, and one of all others with a
// column for each.
func (r Result) tables(markdown bool) []string {
	if len(r.Times) == 0 {
		return nil
	}
	metric := r.Times[0].Metric
	judged, shown := [][]string{{metric + ", median", "is there a change?", "before", "after", "change"}}, [][]string{{"after the change"}}
	for _, metric := range others {
		if slices.ContainsFunc(r.Others, func(t Time) bool { return t.Metric == metric }) {
			shown[0] = append(shown[0], metric)
		}
	}
	othersOf := make(map[verdict.Series][]Time)
	for _, t := range r.Others {
		othersOf[t.Series] = append(othersOf[t.Series], t)
	}
	for _, t := range r.Times {
		name := t.Name()
		row := make([]string, len(shown[0]))
		row[0] = name
		for _, other := range othersOf[t.Series] {
			row[slices.Index(shown[0], other.Metric)] = verdict.FormatValue(other.Metric, other.After) + " (" + other.Change() + ")"
		}
		shown = append(shown, row)
		if t.Metric != metric {
			name += ", " + t.Metric
		}
		judged = append(judged, []string{name, t.Answer + ": " + t.Reason, verdict.FormatValue(t.Metric, t.Before), verdict.FormatValue(t.Metric, t.After), t.Change()})
	}
	tables := []string{table(judged, 2, markdown)}
	if len(r.Others) > 0 {
		tables = append(tables, table(shown, 1, markdown))
	}
	return tables
}

// table is verdict.Table, with long names continued on further lines in a terminal.
func table(rows [][]string, words int, markdown bool) string {
	if markdown {
		return verdict.Table(rows, words, true)
	}
	wrapped := rows[:1:1]
	for _, row := range rows[1:] {
		for part := range strings.SplitSeq(text.WrapHard(escape.Line(row[0]), 32), "\n") {
			wrapped = append(wrapped, append([]string{part}, row[1:]...))
			row = make([]string, len(row))
		}
	}
	return verdict.Table(wrapped, words, false)
}
