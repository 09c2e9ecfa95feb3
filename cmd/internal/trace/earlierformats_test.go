package trace

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
	"github.com/msgpath/msgpath/verdict/gate"
)

// The releases with the trace formats 1 to 3 have written these locks and budgets.
func TestFilesOfEarlierFormatsOpenButDoNotJudgeANewTrace(t *testing.T) {
	current, err := verdict.ReadFiles("../../../test/compat/stored/testdata/trace-4/shapes-4.trace")
	if err != nil {
		t.Fatal(err)
	}
	for i, name := range []string{"verdicts/format1", "libraries/format2", "shapes/format3"} {
		t.Run(name, func(t *testing.T) {
			lock, err := verdict.ReadFiles("testdata/" + name + ".lock")
			if err != nil {
				t.Fatal(err)
			}
			if result, text := compare(t, lock, lock, diff.Options{}); result.Exit != verdict.ExitOK {
				t.Errorf("the lock differs from itself: %s", text)
			}
			result, text := compare(t, lock, current, diff.Options{})
			if result.Exit != verdict.ExitUnusable || !strings.Contains(text, "--update") {
				t.Errorf("the lock gives the exit code %d: %s", result.Exit, text)
			}

			budgetText, err := os.ReadFile("testdata/" + name + ".yaml")
			if err != nil {
				t.Fatal(err)
			}
			budget, err := gate.Parse(name, budgetText)
			if err != nil {
				t.Fatal(err)
			}
			report := gate.Judge([]gate.Budget{budget}, current, nil)
			want := fmt.Sprintf("is for the format trace-%d, which counts less than trace-4: write it again", i+1)
			if report.ExitCode() != verdict.ExitUnusable || !strings.Contains(report.Results[0].Cause, want) {
				t.Errorf("the budget gives the exit code %d: %+v", report.ExitCode(), report.Entries())
			}
		})
	}
}
