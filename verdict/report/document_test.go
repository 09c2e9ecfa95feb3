package report

import (
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/verdict"
)

func TestInputIsEscaped(t *testing.T) {
	const input = "# a\x1b[2J\u202e __b__\n# injected"
	p := benchPage(t)
	p.Run.Environment["cpu"], p.Run.Environment["log level"], p.Run.Runs[0].Unusable = input, input, input
	p.Run.Limitations, p.Run.Lines[0].At = []string{input}, []string{input}
	p.Run.Acceptance = []verdict.Criterion{{Name: input, Outcome: input, Evidence: input}}
	for format, write := range map[string]func(io.Writer, Page) error{"HTML": WriteHTML, "Markdown": WriteMarkdown, "text": WriteAcceptance} {
		if out := string(render(t, write, p)); strings.ContainsAny(out, "\x1b\u202e") || !strings.Contains(out, `\x1b`) {
			t.Errorf("%s: control characters are not shown as escapes", format)
		}
	}
	if markup := regexp.MustCompile(`\n# injected|\n- # a|__b__`).Find(render(t, WriteMarkdown, p)); markup != nil {
		t.Errorf("the Markdown has markup from input: %q", markup)
	}
}

func TestCellCannotCloseCodeBlock(t *testing.T) {
	var d document
	d.csv("\"a\n```\nb\"\n")
	if got, want := d.text.String(), "``````csv\n\"a\n```\nb\"\n``````\n\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
