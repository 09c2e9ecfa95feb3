package report

import (
	"strings"
	"testing"

	"github.com/msgpath/msgpath/verdict"
)

func TestEachFindingBeginsALine(t *testing.T) {
	failed := verdict.Criterion{Name: "A requirement", Outcome: verdict.CriterionFail, Evidence: "a.go:1: one\nb.go:2: two\nThe remedy"}
	page := Page{Run: verdict.Record{Acceptance: []verdict.Criterion{failed}}}

	var text strings.Builder
	if err := WriteAcceptance(&text, page); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"a.go:1: one", "b.go:2: two", "The remedy"} {
		if !strings.Contains(text.String(), " - "+line+"\n") {
			t.Errorf("%q has no line of its own:\n%s", line, &text)
		}
	}
	var summary answer
	summary.addCriteria(page)
	if lines := summary.Failures[0].Lines; len(lines) != 3 {
		t.Errorf("the summary has the lines %q, want three", lines)
	}
	if got := failed.Failure("it"); !strings.HasSuffix(got, ": a.go:1: one; msgpath report shows the rest") {
		t.Errorf("got the sentence %q, want only the first finding", got)
	}
}
