package annotate

import (
	"io"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
	"github.com/msgpath/msgpath/verdict/gate"
)

// GitHub shows ten errors of a step. A cause with many lines or figures must leave room for the next.
func TestEachCauseComesBeforeAnyRepetition(t *testing.T) {
	lines := strings.Fields("go.mod:1 go.mod:2 go.mod:3")
	value := 2.0
	failed := func(line int, name string) gate.Result {
		return gate.Result{Status: gate.Failed, File: "go.mod", Line: line, Limit: name, Value: &value, Sources: lines}
	}
	for name, write := range map[string]func(io.Writer) error{
		"diff": func(w io.Writer) error {
			return WriteDiff(w, diff.Result{Causes: []diff.Cause{{Sentence: "copies", Lines: lines}, {Sentence: "decodes", Lines: lines}}})
		},
		"gate": func(w io.Writer) error {
			return WriteGate(w, gate.Report{Results: []gate.Result{failed(1, "copies"), failed(1, "copies"), failed(2, "decodes")}})
		},
	} {
		var out strings.Builder
		if err := write(&out); err != nil {
			t.Fatal(err)
		}
		got := strings.Split(out.String(), "\n")
		if strings.Count(out.String(), "::error file=go.mod") < 6 || !strings.Contains(got[0], "::copies") || !strings.Contains(got[1], "::decodes") {
			t.Errorf("%s:\n%s", name, &out)
		}
	}
}

func TestReviewIsAtItsLine(t *testing.T) {
	removed := verdict.AliasCopy{ID: "review p.F", Line: verdict.CodeLine{At: "go.mod:2"}, State: verdict.CopyUnwatched, Reason: "no test ran it"}
	for strict, level := range map[bool]string{false: "warning", true: "error"} {
		after := verdict.Record{Aliasing: &verdict.Aliasing{Copies: []verdict.AliasCopy{removed}, Strict: strict}}
		var out strings.Builder
		if err := WriteDiff(&out, diff.WithAliasing(diff.Result{}, verdict.Record{}, after)); err != nil {
			t.Fatal(err)
		}
		first, _, _ := strings.Cut(out.String(), "\n")
		start := "::" + level + " file=go.mod,line=2,title=msgpath diff::REVIEW: go.mod:2 no longer copies"
		if !strings.HasPrefix(first, start) || !strings.Contains(first, "%0Aaccept:%0A  - finding: review p.F%0A    reason:") {
			t.Errorf("strict %v:\n%s", strict, &out)
		}
	}
}
