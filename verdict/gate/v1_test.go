package gate

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/verdict"
)

func parseV1(t *testing.T, text string) []Budget {
	t.Helper()
	b, err := Parse("old.yaml", []byte("version: 1\n"+text))
	if err != nil {
		t.Fatal(err)
	}
	return []Budget{b}
}

// sixRuns returns the output of go test -count=6. Time and memory rise by 1 with each run.
func sixRuns(t *testing.T, cpu string, nanos, decodes int) verdict.Record {
	t.Helper()
	text := "goarch: amd64\ncpu: " + cpu + "\n"
	for i := range 6 {
		text += fmt.Sprintf("BenchmarkA/b-2 100 %d ns/op %d MB/s %d B/op %d decodes/op\n", nanos+i, 100_000/nanos, 1000+i, decodes)
	}
	r, err := verdict.Read([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestVersion1Bounds(t *testing.T) {
	base, run := sixRuns(t, "x", 1000, 3), sixRuns(t, "x", 2000, 2)
	for limit, want := range map[string]Status{
		"metric: decodes/op, hard: {equal: 2}":            Holds,
		"metric: decodes/op, hard: {min: 3, max: 4}":      Failed,
		"metric: decodes/op, soft: {max: 1}":              Warning,
		"metric: decodes/op, change: {max: 0}":            Holds,
		"metric: decodes/op, change: {equal: 0}":          Failed,
		"metric: decodes/op, soft-change: {max: -50%}":    Warning,
		"metric: B/op, hard: {max: 1.005 kB}":             Holds,
		"metric: B/op, hard: {max: 1004}":                 Failed, // only the last run exceeds the limit
		"metric: B/op, change: {max: 2}":                  Failed,
		"metric: ns/op, hard: {max: 2005}":                Holds,
		"metric: ns/op, hard: {max: 2004}":                Skipped,
		"metric: ns/op, hard: {max: 1999}":                Failed,
		"metric: ns/op, hard: {min: 2.1 µs}":              Failed,
		"metric: ns/op, change: {max: 101%}":              Holds,
		"metric: ns/op, change: {max: 1002}":              Skipped,
		"metric: ns/op, change: {max: 5%}":                Failed,
		"metric: MB/s, change: {min: -5%}":                Failed,
		"metric: MB/s, hard: {max: 50}":                   Holds,
		`scenario: "[A-C]?b", metric: d*, hard: {max: 1}`: Failed,
		"scenario: B, metric: B/op, hard: {max: 1}":       Unexamined,
		"metric: hashes/op, hard: {max: 1}":               Unexamined,
	} {
		budgets := parseV1(t, "limits: [{"+limit+"}]")
		if got := Judge(budgets, run, &base).Results; len(got) != 1 || got[0].Status != want {
			t.Errorf("%s: %+v, want %s", limit, got, want)
		}
		needsBase := strings.Contains(limit, "change")
		if code := Judge(budgets, run, nil).ExitCode(); needsBase != (code == verdict.ExitUnusable) {
			t.Errorf("%s: the exit code without a base is %d", limit, code)
		}
	}
}

func TestVersion1Conditions(t *testing.T) {
	const count = "{metric: decodes/op, hard: {max: 2}}"
	base, run := sixRuns(t, "x", 1000, 2), sixRuns(t, "y", 2000, 2)
	for text, want := range map[string]struct {
		exit   int
		status Status // some result must have this status
	}{
		"limits: [" + count + "]": {0, Holds},
		"limits: [{metric: decodes/op, hard: {max: 2}, soft: {max: 1}}]":                     {0, Warning},
		"limits: [" + count + ", {metric: ns/op, change: {max: 0}}]":                         {0, Skipped},
		"limits: [" + count + ", {metric: B/op, change: {max: 0}}]":                          {1, Failed},
		"settings: {goarch: arm64}\nlimits: [" + count + ", {metric: B/op, hard: {max: 0}}]": {0, Skipped},
		"settings: {goarch: arm64}\nlimits: [{metric: B/op, hard: {max: 0}}]":                {4, Skipped},
		"settings: {goarch: amd64}\nlimits: [{metric: B/op, hard: {max: 0}}]":                {1, Failed},
	} {
		report := Judge(parseV1(t, text), run, &base)
		hasStatus := slices.ContainsFunc(report.Results, func(r Result) bool { return r.Status == want.status })
		if report.ExitCode() != want.exit || !hasStatus {
			t.Errorf("%s\nexit code %d with %+v, want %+v", text, report.ExitCode(), report.Results, want)
		}
	}
}

func TestVersion1Tables(t *testing.T) {
	for rows, want := range map[string]int{
		`relay.validator: [2, 0], "*": [0, 0]`: verdict.ExitOK,
		`relay.validator: [3, 0], "*": [0, 0]`: verdict.ExitFailed,
		`relay.handler: [0, 0], "*": [0, 0]`:   verdict.ExitFailed,
		`relay.gone: [0, 0]`:                   verdict.ExitUnexamined,

		`relay.validator: [2, 0], relay.handler: [0, 0], relay.publish: [0, 0], "*": [0, 0]`: verdict.ExitOK,
	} {
		budgets := parseV1(t, "tables: [{node: receiver, metrics: [decodes/msg, hashes/msg], sites: {"+rows+"}}]")
		if got := Judge(budgets, relayRuns(), nil).ExitCode(); got != want {
			t.Errorf("%s: exit code %d, want %d", rows, got, want)
		}
	}
}

func TestVersion1MissingFigures(t *testing.T) {
	base := sixRuns(t, "x", 1000, 2)
	for limit, want := range map[string]int{
		"metric: latency-p99-ns, hard: {max: 1 s}": verdict.ExitUnexamined, // two runs are inconclusive
		"metric: latency-p50-ns, hard: {max: 1 s}": verdict.ExitUnusable,
		"metric: copies/msg, hard: {max: 1}":       verdict.ExitUnusable,
		"metric: B/op, change: {max: 0}":           verdict.ExitFailed, // only the base has B/op
		"metric: allocs/op, change: {max: 0}":      verdict.ExitUnexamined,
	} {
		if got := Judge(parseV1(t, "limits: [{"+limit+"}]"), relayRuns(), &base).ExitCode(); got != want {
			t.Errorf("%s: exit code %d, want %d", limit, got, want)
		}
	}
}

func TestVersion1TablesOfRelay(t *testing.T) {
	text, err := os.ReadFile("testdata/counts.yaml")
	if err != nil {
		t.Fatal(err)
	}
	b, err := Parse("counts.yaml", text)
	if err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string]int{"before.json": verdict.ExitOK, "after.json": verdict.ExitFailed} {
		run, err := verdict.ReadFiles("../../docs/examples/" + file)
		if err != nil {
			t.Fatal(err)
		}
		if report := Judge([]Budget{b}, run, nil); report.ExitCode() != want {
			t.Errorf("%s: exit code %d, want %d: %v", file, report.ExitCode(), want, report.Entries())
		}
	}
}

func TestVersion1Ratchet(t *testing.T) {
	const text = "version: 1\nlimits:\n  - {metric: decodes/msg, hard: {max: %d}, change: {max: 9}} # kept\n"
	got, _, err := Ratchet("old.yaml", fmt.Appendf(nil, text, 9), relayRuns())
	if want := fmt.Sprintf(text, 2); string(got) != want || err != nil {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func TestVersion1Errors(t *testing.T) {
	for text, want := range map[string]string{
		"2\nlimits: []":                   `:1: unknown budget version "2"`,
		"1":                               ":1: the budget has no limits",
		"1\nsettings: {mesages: 1}":       `:2: unknown field "mesages"`,
		"1\nlimits: 3":                    ":2: want a list",
		"1\nlimits: [{metric: B/op}]":     ":2: a limit of version 1 needs",
		"1\nlimits: [{max: 1}]":           `:2: unknown field "max"`,
		"1\nlimits: [{path: a, path: b}]": `:2: "path" is given twice`,
		"1\nlimits: [{path: [a, b]}]":     ":2: want a text",
		"1\nlimits: [{path: '['}]":        "syntax error in pattern",

		"1\nlimits: [{metric: B/op, hard: {}}]":               ":2: hard needs",
		"1\nlimits: [{metric: B/op, hard: {max: }}]":          ":2: want a number",
		"1\nlimits: [{metric: B/op, hard: {max: 5%}}]":        ":2: 5%: only change",
		"1\nlimits: [{metric: B/op, hard: {max: 5 ms}}]":      ":2: the unit of 5 ms",
		"1\nlimits: [{metric: B/op, hard: {min: 2, max: 1}}]": ":2: min 2 and max 1",
		"1\ntables: [{metrics: [a, b], sites: {x: [1]}}]":     ":2: site x needs 2 numbers",
	} {
		if _, err := Parse("old.yaml", []byte("version: "+text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("version: %s\nerror %v, want %q", text, err, want)
		}
	}
}
