package trace

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/internal/judge/rule"
	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
	"github.com/msgpath/msgpath/verdict/gate"
)

// buildVersion builds one version of testdata/changes, whose files mark lines with - and + like a diff. It keeps the
// lines that begin with mark, and drops those with otherMark. It returns the test binary and the lines of each file,
// and deletes the source files.
func buildVersion(t *testing.T, mark, otherMark string) (program string, files map[string][]string) {
	dir, files := t.TempDir(), make(map[string][]string)
	changes := os.DirFS("testdata/changes")
	err := fs.WalkDir(changes, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		} else if entry.IsDir() {
			return os.MkdirAll(filepath.Join(dir, name), 0o700)
		}
		text, err := fs.ReadFile(changes, name)
		if err != nil {
			return err
		}
		name = strings.TrimSuffix(name, ".txt")
		var lines []string
		for line := range strings.Lines(string(text)) {
			if !strings.HasPrefix(line, otherMark) {
				lines = append(lines, strings.TrimPrefix(line, mark))
			}
		}
		files[filepath.Base(name)] = lines
		return os.WriteFile(filepath.Join(dir, name), []byte(strings.Join(lines, "")), 0o600)
	})
	if err != nil {
		t.Fatal(err)
	}
	program = filepath.Join(t.TempDir(), "shop.test")
	o := Options{Env: []string{"GOWORK=", "GOFLAGS=-mod=vendor"}, Stdout: t.Output(), Stderr: t.Output()}
	if code, err := Go(t.Context(), []string{"test", "-C", dir, "-c", "-vet=off", "-o", program}, o); err != nil || code != 0 {
		t.Fatalf("exit code %d, %v", code, err)
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	return program, files
}

func onlyBenchmark(r verdict.Record, benchmark string) verdict.Record {
	return r.Only(func(s verdict.Series, _ int) bool { return s.Path == benchmark })
}

// compare returns the result of diff.Compare, and its text as one line.
func compare(t *testing.T, before, after verdict.Record, o diff.Options) (diff.Result, string) {
	var text strings.Builder
	result := diff.Compare(before, after, o)
	if err := diff.WriteText(&text, result); err != nil {
		t.Fatal(err)
	}
	return result, strings.Join(strings.Fields(text.String()), " ")
}

// TestChanges compares two versions of a package, and checks each verdict and the source lines that it names.
func TestChanges(t *testing.T) {
	testutil.Slow(t)
	oldProgram, oldFiles := buildVersion(t, "-", "+")
	newProgram, newFiles := buildVersion(t, "+", "-")
	before, after := traceBenchmarks(t, oldProgram), traceBenchmarks(t, newProgram)
	strict := diff.Options{StrictAllocs: true}

	// In a pattern, {text} stands for the file:line of the first line that contains text.
	// The new version is searched first.
	placeholder := regexp.MustCompile(`\{[^}]+\}`)
	lineOf := func(text string) string {
		for _, files := range []map[string][]string{newFiles, oldFiles} {
			for _, name := range []string{"shop_test.go", "wire.go"} {
				if at := slices.IndexFunc(files[name], func(line string) bool { return strings.Contains(line, text[1:len(text)-1]) }); at >= 0 {
					return fmt.Sprint(name, ":", at+1)
				}
			}
		}
		t.Fatalf("no line has %s", text)
		return ""
	}
	for benchmark, want := range map[string]struct {
		exit  int
		says  string // a pattern for the start of the verdict
		lines int    // how many distinct lines the causes name
	}{
		"JustAbove":        {1, `WORSE: {(nil), body} copies every message once more \(1.00 kB\), in BenchmarkJustAbove \d+ \| body = append\(..byte\(nil\), body...\) SAME`, 1},
		"TwoAbove":         {1, `WORSE: {body = bytes.Clone} copies every message once more`, 1},
		"NewCaller":        {1, `WORSE: {read(order[:} copies [\d.]+ kB more of every message`, 1},
		"CodeThatNeverRan": {1, `WORSE: {spare(order)} copies`, 1},
		"FirstEvent":       {1, `WORSE: {text = string(p)} copies`, 1},
		"SameText":         {1, `WORSE: {sha256.Sum256(order)} hashes every message once more`, 1},
		"Renamed":          {0, `SAME`, 0},
		"EditedHelper":     {1, `WORSE: {keep(order[1:])} copies`, 1},
		"EditedAndNew":     {1, `WORSE: the code copies .*; it is not known which line is new, and the candidates are ({Clone(order[1:])}|{Clone(order[2:])}) and`, 2},
		"Removed":          {0, `BETTER: {order[3:]} copies every message once less \(997 B\)`, 1},
		"Workspace":        {1, `WORSE: example.org/wire/{copy(frame, header)} copies every message once more \(500 B\)`, 1},
		"Acks":             {1, `WORSE: {decode(order[:])} decodes every message once more`, 1},
		"Pipeline":         {0, `SAME`, 0},
		"Uncovered":        {0, `SAME.* Note: not traced: example.org/quickjson looks like a codec`, 0},
		"Small":            {0, `SAME`, 0},
		"Gunzip":           {0, `SAME`, 0},
		"ParseOnce":        {0, `BETTER: {delivered = parseNote} copies 41.0 kB less of every message and allocates 41.0 kB less, .* allocated 82.0 kB 41.0 kB heap allocations \d+ \d+$`, 1},

		"Allocation":           {1, `WORSE: {boxed = new} allocates once more per message \(32 B\), in BenchmarkAllocation \d+ \| boxed = new`, 1},
		"AllocationInStd":      {1, `WORSE: {strconv.Itoa} allocates once more`, 1},
		"NewCallOfVaryingLine": {1, `WORSE: {box() // for every} allocates once more`, 1},
		"Preallocation":        {1, `WORSE: .*{collected = append} allocates`, 1},
		"NoAllocation":         {0, `BETTER: {boxed = &} allocates once less`, 1},
		"LibraryBytes":         {1, `WORSE: {Marshal(4100)} allocates 4.00 kB more per message`, 1},
		"LibraryCount":         {0, `COSTLIER: {Marshal(8)} allocates once more`, 0},
		"PoolNeverFilled":      {1, `WORSE: {var buffers} allocates once more per message \(32.8 kB\)`, 1},
		"PoolStopsRecycling":   {0, `COSTLIER: {var packets} allocates 3.46 more times`, 0},
		"Collections":          {0, ``, 0},
		"Chance":               {0, ``, 0},
		"LinesThatTookTurns":   {0, `SAME`, 0},
		"Inlined":              {0, ``, 0},
		"SecondWrite":          {0, `COSTLIER: .* makes a write system call once more per message.* BETTER: .* copies every message once less`, 1},
	} {
		t.Run(benchmark, func(t *testing.T) {
			before, after := onlyBenchmark(before, benchmark), onlyBenchmark(after, benchmark)
			result, text := compare(t, before, after, strict)
			lines := make(map[string]bool)
			for _, cause := range result.Causes {
				for _, line := range cause.Lines {
					lines[line] = true
				}
			}
			says := "^" + placeholder.ReplaceAllStringFunc(want.says, lineOf)
			if result.Exit != want.exit || len(lines) != want.lines || !regexp.MustCompile(says).MatchString(text) {
				t.Errorf("exit code %d and %d lines, want %d, %d and %s:\n%s", result.Exit, len(lines), want.exit, want.lines, says, text)
			}
			if result, text := compare(t, lockOf(t, before), after, strict); result.Exit != want.exit {
				t.Errorf("with the lock: exit code %d, want %d:\n%s", result.Exit, want.exit, text)
			}
		})
	}

	t.Run("a pool that stops recycling fails once the runs are repeated", func(t *testing.T) {
		var before, after verdict.Record
		for range rule.RunsPerSide {
			before.Append(traceBenchmarks(t, oldProgram, "BENCH=PoolStopsRecycling"))
			after.Append(traceBenchmarks(t, newProgram, "BENCH=PoolStopsRecycling"))
		}
		result := diff.Review(before, after, strict)
		if result.Exit != verdict.ExitFailed || !strings.HasPrefix(result.Causes[0].Sentence, lineOf("{var packets}")+" allocates") {
			t.Errorf("%+v", result)
		}
	})

	t.Run("counts", func(t *testing.T) {
		for _, want := range []struct {
			benchmark, metric string
			value             float64
		}{
			{"Acks", "decodes/msg", 1},
			{"Gunzip", "hashes/msg", 1},
			{"Gunzip", "hashed bytes/msg", 100_000},
			{"NoAllocation", "heap allocations/msg", 1},
			{"NoAllocation", "heap-allocated bytes/msg", 32},
			{"SecondWrite", "write syscalls/msg", 1},
			{"SecondWrite", "syscall-written bytes/msg", 1000},
		} {
			if got := before.Values(verdict.Series{Scenario: "shop", Path: want.benchmark}, want.metric, verdict.Where{}); !slices.Equal(got, []float64{want.value}) {
				t.Errorf("%+v: got %v", want, got)
			}
		}
	})

	t.Run("allocations are advisory by default", func(t *testing.T) {
		before, after := onlyBenchmark(before, "Allocation"), onlyBenchmark(after, "Allocation")
		result, text := compare(t, before, after, diff.Options{})
		statements, _, _ := strings.Cut(text, "before after")
		if result.Exit != 0 || !strings.HasPrefix(text, "COSTLIER") || strings.Contains(statements, "heap allocations") {
			t.Errorf("exit code %d: %s", result.Exit, text)
		}
		for _, enforced := range []bool{false, true} {
			if result, text := compare(t, lockOf(t, after), before, diff.Options{EveryChange: true, StrictAllocs: enforced}); (result.Exit == 1) != enforced {
				t.Errorf("a stale lock, strict %v: %s", enforced, text)
			}
		}
	})

	t.Run("the allocation of a new copy is among its places", func(t *testing.T) {
		result, text := compare(t, onlyBenchmark(before, "TwoAbove"), onlyBenchmark(after, "TwoAbove"), strict)
		if len(result.Causes) != 1 || len(result.Causes[0].Places) != 2 || result.Causes[0].Places[1].Event != "alloc" {
			t.Errorf("%s: %+v", text, result.Causes)
		}
	})

	t.Run("a budget limits system calls", func(t *testing.T) {
		budget, err := gate.Parse("budget.yaml", []byte("limits:\n  - {path: SecondWrite, metric: write syscalls/msg, max: 1}\n"))
		if err != nil {
			t.Fatal(err)
		}
		for want, r := range []verdict.Record{before, after} {
			if report := gate.Judge([]gate.Budget{budget}, r, nil); report.ExitCode() != want {
				t.Errorf("exit code %d, want %d: %+v", report.ExitCode(), want, report.Entries())
			}
		}
	})

	t.Run("each stage that shares a helper has a row", func(t *testing.T) {
		text := ledgerText(t, onlyBenchmark(before, "Stages"), onlyBenchmark(after, "Stages"))
		if !regexp.MustCompile(`shop.sumOf \S+ ` + lineOf("{func publish}") + ` 1 \(900 B\) 1 \(900 B\) shop.sumOf \S+ \S+ 1 \(800 B\) ·`).MatchString(text) {
			t.Error(text)
		}
	})

	t.Run("a codec that is only imported concerns a verdict without events", func(t *testing.T) {
		for benchmark, noEvents := range map[string]bool{"Stages": false, "Small": true} {
			alone := traceBenchmarks(t, oldProgram, "BENCH="+benchmark+"$")
			if _, text := compare(t, alone, alone, strict); strings.Contains(text, "quickjson") != noEvents {
				t.Errorf("%s: %s", benchmark, text)
			}
			if text := ledgerText(t, alone); !strings.Contains(text, "quickjson looks like a codec") || strings.Contains(text, "lower min-bytes") != noEvents {
				t.Errorf("%s: %s", benchmark, text)
			}
		}
	})

	t.Run("few iterations", func(t *testing.T) {
		few := onlyBenchmark(traceBenchmarks(t, oldProgram, "N=10"), "Renamed")
		if _, text := compare(t, few, few, strict); !strings.Contains(text, "Note: with fewer than 20 messages") {
			t.Error(text)
		}
	})

	t.Run("without the source, never the old line alone", func(t *testing.T) {
		var stored bytes.Buffer
		if err := verdict.WriteJSON(&stored, before); err != nil {
			t.Fatal(err)
		}
		before, err := verdict.Read(stored.Bytes())
		if err != nil {
			t.Fatal(err)
		}
		if _, text := compare(t, onlyBenchmark(before, "JustAbove"), onlyBenchmark(after, "JustAbove"), strict); !strings.Contains(text, "the candidates are "+lineOf("{(nil), body}")+" and") {
			t.Error(text)
		}
	})
}

func ledgerText(t *testing.T, traces ...verdict.Record) string {
	var text strings.Builder
	if err := verdict.WriteLedger(&text, []string{"old", "new"}[:len(traces)], traces, false); err != nil {
		t.Fatal(err)
	}
	return strings.Join(strings.Fields(text.String()), " ")
}
