package annotate

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/internal/judge/accept"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
	"github.com/msgpath/msgpath/verdict/gate"
)

var checkOutput = Output{Title: "msgpath check"}

func TestMain(m *testing.M) {
	os.Unsetenv("GITHUB_STEP_SUMMARY") // do not write to the summary of the CI job that runs these tests
	m.Run()
}

func TestSummary(t *testing.T) {
	name := filepath.Join(t.TempDir(), "summary")
	if err := os.WriteFile(name, []byte("earlier"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("GITHUB_STEP_SUMMARY", name)
	result := diff.Result{Causes: []diff.Cause{{Sentence: "copies"}}}
	if err := errors.Join(checkOutput.Write(io.Discard, "github", result), checkOutput.Write(io.Discard, "text", result), WriteGate(io.Discard, gate.Report{})); err != nil {
		t.Fatal(err)
	}
	const want = "earlier\n### msgpath check\n\n- **WORSE**: copies\n\n### msgpath gate\n\n"
	if got, err := os.ReadFile(name); err != nil || !strings.HasPrefix(string(got), want) {
		t.Errorf("the summary is %q, %v", got, err)
	}

	t.Setenv("GITHUB_STEP_SUMMARY", filepath.Join(name, "below a file"))
	var out strings.Builder
	if err := checkOutput.Write(&out, "github", result); err != nil || !strings.Contains(out.String(), "::copies\n::warning title=msgpath check::the verdict is not in the summary") {
		t.Errorf("with a summary that cannot be written: %v\n%s", err, &out)
	}
}

func TestAcceptEntriesMatchTheSettingsFile(t *testing.T) {
	result := diff.Result{Reviews: []diff.Problem{{Sentence: "a", ID: "review p.F"}, {Sentence: "b", ID: "review p.F"}}}
	for _, format := range []string{"text", "markdown", "github"} {
		var out strings.Builder
		if format == "github" {
			result.Reviews = result.Reviews[:1] // each annotation has its own entry
		}
		err := Output{Accepted: accept.List{Form: accept.Block, Indent: 2}}.Write(&out, format, result)
		if got := out.String(); err != nil || strings.Contains(got, "accept:") || strings.Count(got, "  - finding: review p.F") != 1 || !strings.Contains(got, "below the entries") {
			t.Errorf("%s: %v\n%s", format, err, got)
		}
	}
}

// GitHub shows only ten errors per step. A cause with many lines or figures must not crowd out the next cause.
func TestEachCauseIsAnnotatedOnceBeforeAnyTwice(t *testing.T) {
	lines := strings.Fields("go.mod:1 go.mod:2 go.mod:3")
	value := 2.0
	failed := func(line int, name string) gate.Result {
		return gate.Result{Status: gate.Failed, File: "go.mod", Line: line, Limit: name, Value: &value, Sources: lines}
	}
	for name, write := range map[string]func(io.Writer) error{
		"diff": func(w io.Writer) error {
			return checkOutput.Write(w, "github", diff.Result{Causes: []diff.Cause{{Sentence: "copies", Lines: lines}, {Sentence: "decodes", Lines: lines}}})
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

func TestReviewIsAnnotatedAtItsLine(t *testing.T) {
	removed := verdict.AliasCopy{ID: "review p.F", Line: verdict.CodeLine{At: "go.mod:2"}, State: verdict.CopyUnwatched, Reason: "no test ran it"}
	for strict, level := range map[bool]string{false: "warning", true: "error"} {
		after := verdict.Record{Aliasing: &verdict.Aliasing{Copies: []verdict.AliasCopy{removed}, Strict: strict}}
		var out strings.Builder
		if err := checkOutput.Write(&out, "github", diff.WithAliasing(diff.Result{}, verdict.Record{}, after)); err != nil {
			t.Fatal(err)
		}
		first, _, _ := strings.Cut(out.String(), "\n")
		start := "::" + level + " file=go.mod,line=2,title=msgpath check::REVIEW: go.mod:2 no longer copies"
		if !strings.HasPrefix(first, start) || !strings.Contains(first, "%0Aaccept:%0A  - finding: review p.F%0A    reason:") {
			t.Errorf("strict %v:\n%s", strict, &out)
		}
	}
}

func TestModuleEnteredThroughALink(t *testing.T) {
	module, link := filepath.Join(t.TempDir(), "shop"), filepath.Join(t.TempDir(), "link")
	err := errors.Join(
		os.Mkdir(module, 0o755),
		os.Mkdir(filepath.Join(module, "../.git"), 0o755),
		os.WriteFile(filepath.Join(module, "go.mod"), []byte("module example.org/shop\n"), 0o644),
		os.Symlink(module, link),
	)
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(link)
	var out strings.Builder
	err = checkOutput.Write(&out, "github", diff.Result{Causes: []diff.Cause{{Sentence: "copies", Lines: []string{"go.mod:1"}}}})
	if err != nil || !strings.HasPrefix(out.String(), "::error file=shop/go.mod,line=1,") {
		t.Errorf("want the file's name within the repository: %v\n%s", err, &out)
	}
}
