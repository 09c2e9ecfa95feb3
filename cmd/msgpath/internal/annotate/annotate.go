package annotate

import (
	"fmt"
	"io"
	"strings"

	"github.com/msgpath/msgpath/internal/escape"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
	"github.com/msgpath/msgpath/verdict/gate"
)

// WriteDiff writes an error for each regression and problem, and one notice with the rest.
func WriteDiff(w io.Writer, r diff.Result) error {
	repo, err := findCheckout()
	if err != nil {
		return err
	}
	var out commands
	for _, p := range r.Problems {
		out.add("error", "msgpath diff", nil, p.Sentence)
	}
	summary := []string{fmt.Sprintf("%s; unchanged counts: %d", r.Verdict, r.Equal)}
	for _, c := range r.Causes {
		if c.Better { // its lines are those of the old code
			summary = append(summary, "BETTER: "+c.Sentence)
		} else {
			out.add("error", "msgpath diff", repo.locate(c.Lines), c.Sentence)
		}
	}
	out.add("notice", "msgpath diff", nil, append(summary, r.Notes...)...)
	return out.flush(w)
}

// WriteGate writes an error or a warning for each figure that does not pass, and one notice
// with the rest.
func WriteGate(w io.Writer, r gate.Report) error {
	repo, err := findCheckout()
	if err != nil {
		return err
	}
	var out commands
	for _, why := range r.Unusable {
		out.add("error", "msgpath gate: invalid run", nil, why)
	}
	passed := 0
	var skipped []string
	for _, x := range r.Results {
		level := "error"
		switch x.Status {
		case gate.Holds:
			passed++
			continue
		case gate.Skipped:
			skipped = append(skipped, "skipped: "+x.Limit+": "+x.Cause)
			continue
		case gate.Warning:
			level = "warning"
		}
		at := repo.locate(x.Sources)
		if file := repo.relative(x.File); len(at) == 0 && file != "" {
			at = []location{{file, x.Line}}
		}
		for _, e := range (gate.Report{Results: []gate.Result{x}}).Entries() {
			out.add(level, "msgpath gate: "+string(e.Status), at, append([]string{e.Title}, e.Lines...)...)
		}
	}
	if r.ExitCode() == verdict.ExitUnexamined && len(skipped) == len(r.Results) {
		out.add("error", "msgpath gate", nil, "no limit was examined")
	}
	summary := append([]string{fmt.Sprintf("%d of %d checks pass", passed, len(r.Results))}, r.Notes...)
	out.add("notice", "msgpath gate", nil, append(summary, skipped...)...)
	return out.flush(w)
}

// maxLocations is at how many lines one message is repeated.
const maxLocations = 10

var propertyEscaper = strings.NewReplacer("%", "%25", ":", "%3A", ",", "%2C")

func property(value string) string { return propertyEscaper.Replace(escape.Line(value)) }

// commands collects workflow commands, each on one line whatever its text contains.
type commands struct{ strings.Builder }

func (c *commands) add(level, title string, at []location, lines ...string) {
	var escaped []string
	for _, line := range lines {
		escaped = append(escaped, strings.ReplaceAll(escape.Line(line), "%", "%25"))
	}
	rest := "title=" + property(title) + "::" + strings.Join(escaped, "%0A")
	if len(at) == 0 {
		fmt.Fprintf(c, "::%s %s\n", level, rest)
	}
	for _, l := range at[:min(len(at), maxLocations)] {
		fmt.Fprintf(c, "::%s file=%s,line=%d,%s\n", level, property(l.file), l.line, rest)
	}
}

func (c *commands) flush(w io.Writer) error {
	if _, err := io.WriteString(w, c.String()); err != nil {
		return fmt.Errorf("annotate: write annotations: %w", err)
	}
	return nil
}
