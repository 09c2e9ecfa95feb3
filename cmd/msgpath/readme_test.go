package main

import (
	"bytes"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/msgpath/msgpath/internal/testutil/golden"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/report"
)

// shownCommand matches a command in a document, with its exit code and its output:
//
//	<!-- msgpath diff a b: 1 -->
//	```
//	…
//	```
//
// With ", paragraphs 3 4" after the exit code, the block shows only those paragraphs of the output.
var shownCommand = regexp.MustCompile("(?s)(<!-- msgpath ([^\n]*): ([0-9]+)(?:, paragraphs ([0-9 ]+))? -->\n)```\n(.*?)```\n")

// The output in the README and the manual is what the commands print when run at the top of the repository.
func TestReadmeShowsWhatCommandsPrint(t *testing.T) {
	t.Chdir("../..")
	for _, page := range []string{"README.md", "docs/crash-safety.md"} {
		t.Run(page, func(t *testing.T) { checkShown(t, page) })
	}
}

func checkShown(t *testing.T, page string) {
	readme, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	if !shownCommand.Match(readme) {
		t.Fatal("no command is shown")
	}
	updated := shownCommand.ReplaceAllFunc(readme, func(block []byte) []byte {
		parts := shownCommand.FindSubmatch(block)
		command := string(parts[2])
		var stdout, stderr bytes.Buffer
		code := run(t.Context(), strings.Fields(command), &stdout, &stderr)
		if want, _ := strconv.Atoi(string(parts[3])); code != want {
			t.Errorf("msgpath %s: exit code %d, want %d: %s", command, code, want, stderr.Bytes())
		}
		printed := excerpt(t, stdout.String(), strings.Fields(string(parts[4])))
		if diff := cmp.Diff(string(parts[5]), printed); diff != "" && !*golden.Update {
			t.Errorf("msgpath %s prints something else (-page +now); to rewrite: go test ./cmd/msgpath -run ReadmeShows -update\n%s", command, diff)
		}
		return []byte(string(parts[1]) + "```\n" + printed + "```\n")
	})
	if *golden.Update {
		if err := os.WriteFile(page, updated, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// excerpt returns the numbered paragraphs of text, or all of it if there are no numbers.
func excerpt(t *testing.T, text string, numbers []string) string {
	if len(numbers) == 0 {
		return text
	}
	all := strings.Split(strings.TrimSuffix(text, "\n"), "\n\n")
	var chosen []string
	for _, number := range numbers {
		n, _ := strconv.Atoi(number)
		if n < 1 || n > len(all) {
			t.Fatalf("there is no paragraph %d in:\n%s", n, text)
		}
		chosen = append(chosen, all[n-1])
	}
	return strings.Join(chosen, "\n\n") + "\n"
}

// shownMachine matches the README's sentence about the machine on which its table was measured.
var shownMachine = regexp.MustCompile(`runs on \d+ cores \(.*?\)\. `)

func TestReadmeShowsBaselineMachine(t *testing.T) {
	readme := readPage(t, "README.md")
	if !shownMachine.MatchString(readme) {
		t.Fatal("the README does not name the machine of its table")
	}
	machine := committedBaseline(t).Environment
	want := fmt.Sprintf("runs on %s cores (%s). ", machine["cores"], machine["cpu"])
	golden.Equal(t, "../../README.md", []byte(shownMachine.ReplaceAllLiteralString(readme, want)))
}

// committedBaseline returns the record behind docs/baseline.md and the README's table.
func committedBaseline(t *testing.T) verdict.Record {
	t.Helper()
	baseline, err := readRuns([]string{"../../docs/benchmarks/baseline.json"})
	if err != nil {
		t.Fatal(err)
	}
	return baseline
}

// docs/benchmarks/inbox.md and sustained.md match what msgpath report now generates from the committed results.
func TestReadmeInboxReportsAreCurrent(t *testing.T) {
	t.Chdir("../../docs/benchmarks")
	for name, files := range map[string][]string{
		"inbox":     {"inbox-sqlite.json", "inbox-sqlite-retained.json", "inbox-postgres.json", "inbox-postgres-retained.json"},
		"sustained": {"sustained-sqlite-1.json", "sustained-sqlite-2.json", "sustained-postgres-1.json", "sustained-postgres-2.json"},
	} {
		page, err := (&reportCommand{Runs: files}).buildPage()
		if err != nil {
			t.Fatal(err)
		}
		page.Pictures = "../img"
		var document bytes.Buffer
		if err := report.WriteMarkdown(&document, page); err != nil {
			t.Fatal(err)
		}
		golden.Equal(t, name+".md", document.Bytes())
	}
}
