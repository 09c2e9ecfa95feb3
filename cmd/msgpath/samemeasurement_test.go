package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/msgpath/msgpath/verdict"
)

// The cause must be on standard output, where a CI job summary finds it.
func TestVerdictSaysThatBothSidesAreOneMeasurement(t *testing.T) {
	t.Setenv("GITHUB_STEP_SUMMARY", "")
	saysSo := func(args ...string) bool {
		var stdout strings.Builder
		code := run(t.Context(), args, &stdout, io.Discard)
		return code == verdict.ExitUnexamined && strings.Contains(stdout.String(), "both sides are the same measurement")
	}
	for _, format := range []string{"text", "markdown", "csv", "json", "github"} {
		if !saysSo("diff", "--format", format, beforeAddedHash, beforeAddedHash) {
			t.Errorf("--format %s does not say so", format)
		}
	}
	if !saysSo("report", beforeAddedHash, "--base", beforeAddedHash) {
		t.Error("report does not say so")
	}
	if !saysSo("diff", writeCSV(t, 0), writeCSV(t, 0)) {
		t.Error("two copies of a bench.csv pass for two measurements")
	}
	if text := stdoutOf(t, verdict.ExitUnexamined, "diff", beforeAddedHash, beforeAddedHash); strings.Contains(text, "SAME") {
		t.Errorf("no change was compared, but diff says:\n%s", text)
	}
}

// Two measurements of unchanged code have equal counts, so their msgpath.lock and sites.csv are equal too.
func TestTwoMeasurementsAreNotTakenForOne(t *testing.T) {
	first, second := frozenRun(t, 1), frozenRun(t, 2)
	second.MeasuredAt = first.MeasuredAt.Add(time.Minute)
	secondFiles := writeOutputs(t, second)
	for i, file := range writeOutputs(t, first) {
		expectVerdict(t, verdict.ExitOK, "SAME", "diff", file, secondFiles[i])
	}
}

// A program on a simulated clock repeats its file byte for byte, times included.
func TestDeterministicProgramPasses(t *testing.T) {
	published, err := os.ReadFile("../../verdict/testdata/published.csv")
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{
		string(published),
		"scenario,path,node,site,decodes,msgs\ningest,,relay,receive,1000,1000\n",
		"BenchmarkNote 200 5 ns/op 1 decodes/op\nBenchmarkNote 200 6 ns/op 1 decodes/op\n",
	} {
		file := filepath.Join(t.TempDir(), "result")
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		expectVerdict(t, verdict.ExitOK, "SAME", "diff", file, file)
	}
}

func TestGateDoesNotPassAChangeAgainstItsOwnCopy(t *testing.T) {
	for _, limit := range []string{"change: 0%", "change: 0%, optional: true", "change: 0%, max: 99"} {
		budget := writeBudget(t, "limits: [{metric: decodes/msg, "+limit+"}]")
		text := stdoutOf(t, verdict.ExitUnexamined, "gate", "--budget", budget, "--base", beforeAddedHash, beforeAddedHash)
		if !strings.Contains(text, sameMeasurement) || strings.Contains(text, "optional") {
			t.Errorf("%s: want the cause, and no advice to change the limit:\n%s", limit, text)
		}
		stdoutOf(t, verdict.ExitOK, "gate", "--budget", budget, "--base", beforeAddedHash, afterAddedHash)
	}
	stdoutOf(t, verdict.ExitOK, "gate", "--budget", writeBudget(t, passingBudget), "--base", beforeAddedHash, beforeAddedHash)
}
