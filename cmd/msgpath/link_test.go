package main

import (
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/msgpath/msgpath/verdict"
)

// withLink returns r as if it had been measured with --link.
func withLink(r verdict.Record, link string) verdict.Record {
	r.Settings = maps.Clone(r.Settings)
	r.Settings["link"] = link
	return r
}

// A simulated link takes time and allocates, which must not count as a change of the code.
func TestCostsAreNotComparedAcrossLinks(t *testing.T) {
	costlier := frozenRun(t, 2)
	raiseSample(&costlier, macroZerocopy, verdict.Allocated, 65e3)
	budget := filepath.Join(t.TempDir(), "budget.yaml")
	const limit = "limits: [{scenario: macro, path: zerocopy, metric: allocated bytes/msg, change: 10%}]"
	if err := os.WriteFile(budget, []byte(limit), 0o600); err != nil {
		t.Fatal(err)
	}
	direct := writeWithAllocs(t, frozenRun(t, 1))
	sameLink := writeWithAllocs(t, withLink(frozenRun(t, 1), "20ms"))
	otherLink := writeWithAllocs(t, withLink(frozenRun(t, 1), "1ms"))
	for i, after := range writeWithAllocs(t, withLink(costlier, "20ms")) {
		for _, before := range []string{direct[i], otherLink[i]} {
			expectVerdict(t, verdict.ExitOK, "SAME", "diff", before, after) // counts are still compared
			expectVerdict(t, verdict.ExitUnexamined, "link differs", "diff", "--strict-allocs", before, after)
			expectVerdict(t, verdict.ExitUnexamined, "link is 20ms in the run", "gate", "--budget", budget, "--base", before, after)
		}
		expectVerdict(t, verdict.ExitFailed, "rose", "diff", "--strict-allocs", sameLink[i], after)
		expectVerdict(t, verdict.ExitFailed, "allocated bytes/msg is", "gate", "--budget", budget, "--base", sameLink[i], after)
	}
}

// Micro has no link, so its result always differs in that setting from a linked result of macro.
func TestResultsWithAndWithoutALinkFormOneLock(t *testing.T) {
	whole := frozenRun(t, 1)
	resultOf := func(scenario string) verdict.Record {
		return whole.Only(func(s verdict.Series, _ int) bool { return s.Scenario == scenario })
	}
	micro, macro := resultOf("micro"), withLink(resultOf("macro"), "20ms")
	macro.MeasuredAt = micro.MeasuredAt.Add(1) // otherwise both would count as the same runs
	microFile, macroFile := writeOutputs(t, micro)[0], writeOutputs(t, macro)[0]
	for _, series := range []string{"micro zerocopy node", "macro zerocopy B"} {
		expectVerdict(t, verdict.ExitOK, series, "lock", microFile, macroFile)
		expectVerdict(t, verdict.ExitOK, series, "lock", macroFile, microFile)
	}

	macro.Settings["window"] = "1"
	expectVerdict(t, exitUsage, "has window", "lock", microFile, writeOutputs(t, macro)[0])
}
