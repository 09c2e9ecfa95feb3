package audit

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/internal/base/probe"
)

const root = "../../../.."

// expectFindings checks that the findings correspond to the lines of files that end with "// want TEXT". Each finding
// must name such a line, and contain its TEXT. files are relative to dir.
func expectFindings(t *testing.T, findings []Finding, dir string, files ...string) {
	t.Helper()
	wanted := make(map[probe.Line]string)
	for _, file := range files {
		text, err := os.ReadFile(filepath.Join(dir, file))
		if err != nil {
			t.Fatal(err)
		}
		for i, line := range strings.Split(string(text), "\n") {
			if _, want, ok := strings.Cut(line, "// want "); ok {
				wanted[probe.Line{File: file, Number: i + 1}] = want
			}
		}
	}
	isFound := make(map[probe.Line]bool)
	for _, f := range findings {
		isWanted := false
		for _, line := range slices.Concat(f.Calls...) {
			if want := wanted[line]; want != "" && strings.Contains(f.String(), want) {
				isFound[line], isWanted = true, true
			}
		}
		if !isWanted {
			t.Errorf("unwanted finding: %s", f)
		}
	}
	for line, want := range wanted {
		if !isFound[line] {
			t.Errorf("%s: no finding with %q", line, want)
		}
	}
	if len(wanted) == 0 {
		t.Error("no line wants a finding")
	}
}

func TestCases(t *testing.T) {
	const testdata = "cmd/msgpath/internal/audit/testdata/"
	const routes = module + testdata + "routes"
	node, err := importedPackages(t.Context(), root, nil, routes)
	if err != nil {
		t.Fatal(err)
	}
	report, err := run(t.Context(), root, routes, node)
	if err != nil {
		t.Fatal(err)
	}
	expectFindings(t, report.Findings, root, testdata+"node/wrong.go")
	isOfSecond := func(f Finding) bool { return f.Route == "second" }
	if report.Routes != 2 || slices.ContainsFunc(report.Findings, isOfSecond) {
		t.Errorf("got %d routes, want 2, and each finding only for the first: %v", report.Routes, report.Findings)
	}
}

func TestOnlyAFinishedAuditHasRoutes(t *testing.T) {
	var route strings.Builder
	if err := (probe.Route{Name: "r"}).Print(&route); err != nil {
		t.Fatal(err)
	}
	const start, passed = "=== RUN   TestAudit\n", "--- PASS: TestAudit (1s)\n"
	if routes, err := readOutput(start+route.String()+passed, nil); err != nil || len(routes) != 1 {
		t.Errorf("got %v and %v, want one route", routes, err)
	}
	failed := errors.New("exit status 1")
	for _, c := range []struct {
		output  string
		testErr error
		want    string
	}{
		{"", failed, "exit status 1"},
		{"ok [no tests to run]\n", nil, "no tests to run"},
		{start + "--- SKIP: TestAudit (1s)\n", nil, "SKIP"},
		{start + route.String() + "a message is lost\n--- FAIL: TestAudit (1s)\n", failed, "TestAudit a message is lost"},
		{start + route.String() + passed, failed, "has not passed"},
		{start + passed, nil, "no route"},
		{start + route.String()[:30] + "\n" + passed, nil, "read route"},
	} {
		if _, err := readOutput(c.output, c.testErr); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: got the error %v, want one with %q", c.output, err, c.want)
		}
	}
}
