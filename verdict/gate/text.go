package gate

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/msgpath/msgpath/verdict"
)

// WriteText writes the report for a terminal: what failed and why, then warnings, then how
// many limits hold.
func WriteText(w io.Writer, r Report) error {
	var b strings.Builder
	for _, e := range r.Entries() {
		b.WriteString(verdict.Wrap("", "  ", string(e.Status)+": "+e.Title))
		for _, line := range e.Lines {
			b.WriteString(verdict.Wrap("  ", "    ", line))
		}
	}
	b.WriteString(r.summary() + "\n")
	_, err := io.WriteString(w, b.String())
	return err
}

// WriteMarkdown writes the report as a comment on a pull request: the same text, with a
// folded table of every limit.
func WriteMarkdown(w io.Writer, r Report) error {
	var b strings.Builder
	fmt.Fprintf(&b, "**%s**\n\n", r.summary())
	for _, e := range r.Entries() {
		fmt.Fprintf(&b, "- %s: %s\n", e.Status, verdict.EscapeMarkdown(e.Title))
		for _, line := range e.Lines {
			fmt.Fprintf(&b, "  - %s\n", verdict.EscapeMarkdown(line))
		}
	}
	rows := [][]string{{"", "limit", "figure", "value", "allowed"}}
	for _, x := range r.Results {
		value := math.NaN()
		if x.Value != nil {
			value = *x.Value
		}
		rows = append(rows, []string{string(x.Status), x.Limit, x.Figure(), verdict.FormatValue(x.Metric, value), x.Allowed})
	}
	fmt.Fprintf(&b, "\n<details><summary>Every limit</summary>\n\n%s\n</details>\n", verdict.Table(rows, 5, true))
	_, err := io.WriteString(w, b.String())
	return err
}

// WriteJSON writes the report for a program, with its exit code.
func WriteJSON(w io.Writer, r Report) error {
	out := json.NewEncoder(w)
	out.SetEscapeHTML(false)
	out.SetIndent("", "  ")
	return out.Encode(struct {
		Kind     string `json:"kind"`
		Version  int    `json:"schemaVersion"`
		ExitCode int    `json:"exitCode"`
		Report
	}{"msgpath-gate", 2, r.ExitCode(), r})
}

// Entry is a paragraph about one failed limit, or about one cause for which limits could
// not be judged.
type Entry struct {
	Status Status
	Title  string
	Lines  []string
}

// Entries returns what a reader must know, the worst first.
func (r Report) Entries() (all []Entry) {
	for _, why := range r.Unusable {
		all = append(all, Entry{Status: "proves nothing", Title: why})
	}
	for _, status := range []Status{Failed, NotKnown, Warning, Unexamined} {
		var keys []string
		about := make(map[string][]Result)
		for _, x := range r.Results {
			if key := cmp.Or(x.Cause, x.id()); x.Status == status {
				if about[key] == nil {
					keys = append(keys, key)
				}
				about[key] = append(about[key], x)
			}
		}
		for _, key := range keys {
			first := about[key][0]
			e := Entry{Status: status, Title: cmp.Or(first.Cause, first.Limit)}
			for _, x := range about[key] {
				line := "limit: " + x.Limit
				if x.Cause == "" {
					value := verdict.FormatValue(x.Metric, *x.Value)
					if strings.Contains(x.Allowed+" ", " "+value+" ") { // outside by less than is printed
						value = strconv.FormatFloat(*x.Value, 'f', -1, 64)
					}
					line = fmt.Sprintf("%s is %s, allowed is %s", x.Figure(), value, x.Allowed)
					if x.Outside < x.Runs {
						line += fmt.Sprintf(", in %d of %d runs", x.Outside, x.Runs)
					}
				}
				if !slices.Contains(e.Lines, line) {
					e.Lines = append(e.Lines, line)
				}
				if len(x.At) > 0 {
					e.Lines = append(e.Lines, "at "+strings.Join(x.At, ", "))
				}
			}
			if first.Cause == "" && first.Reason != "" {
				e.Lines = append(e.Lines, "reason: "+first.Reason)
			}
			if more := len(e.Lines) - 3; first.Cause != "" && more > 1 {
				e.Lines = append(e.Lines[:3], fmt.Sprintf("and %d more limits", more))
			}
			all = append(all, e)
		}
	}
	return all
}

// summary counts the limits by what came of them.
func (r Report) summary() string {
	limits, count := make(map[string]Status), make(map[Status]int)
	for _, x := range r.Results {
		if was := limits[x.id()]; was == "" || was == Holds || x.Status == Failed {
			limits[x.id()] = x.Status
		}
	}
	for _, status := range limits {
		count[status]++
	}
	var parts []string
	for _, status := range []Status{Failed, NotKnown, Warning, Unexamined} {
		if count[status] > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", count[status], status))
		}
	}
	held := fmt.Sprintf("%d limits hold", count[Holds])
	if count[Holds] == 1 {
		held = "1 limit holds"
	}
	return strings.Join(append(parts, held), ", ")
}

// id tells limits apart.
func (x Result) id() string { return fmt.Sprintf("%s:%d", x.File, x.Line) }

// Figure names what was judged, as "macro zerocopy, node B: decodes/msg".
func (x Result) Figure() string {
	places := slices.DeleteFunc([]string{x.Name(), x.Node, x.Site}, func(s string) bool { return s == "" })
	return strings.TrimPrefix(strings.Join(places, ", ")+": "+x.Metric, ": ")
}
