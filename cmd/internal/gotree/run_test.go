package gotree

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/txtar"
)

const moduleArchive = `
-- go.mod --
module example.org/m

go 1.24
-- m.go --
package m

const Name = "new"
-- m_test.go --
package m

import (
	"testing"
	"time"
)

func TestUnfinishedLine(t *testing.T) { print(Name) }

func TestDeadline(t *testing.T) {
	if end, ok := t.Deadline(); !ok || time.Until(end) > 2*time.Minute {
		t.Fatal(end)
	}
}

func TestFails(t *testing.T) {
	t.Run("inner", func(t *testing.T) { t.Fail() })
	println("--- PASS: TestFails")
}

func TestSkipped(t *testing.T) { t.Skip() }

func BenchmarkOne(b *testing.B) { b.Run("inner", func(*testing.B) {}) }

func BenchmarkOneOfTwo(b *testing.B) {
	b.Run("json/gzip", func(*testing.B) {})
	b.Run("json", func(*testing.B) {})
}

func BenchmarkFails(b *testing.B) { b.Fatal() }

func BenchmarkHangs(b *testing.B) { <-time.After(time.Hour) }
`

func TestRun(t *testing.T) {
	dir := t.TempDir()
	if err := txtar.Write(txtar.Parse([]byte(moduleArchive)), dir); err != nil {
		t.Fatal(err)
	}
	t.Setenv("GOWORK", "off")
	t.Setenv("GOFLAGS", "-json -coverpkg=./...")
	bench, _ := ParsePattern("One|Fails|Hangs")
	head, err := Open(t.Context(), Options{Dir: dir, Bench: bench})
	if err != nil {
		t.Fatal(err)
	}
	defer head.Close()
	old := filepath.Join(t.TempDir(), "m.go")
	if err := os.WriteFile(old, []byte("package m\n\nconst Name = \"old\"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	base, err := head.Base(t.Context(), Overlay{filepath.Join(head.Dir, "m.go"): old})
	if err != nil {
		t.Fatal(err)
	}
	binary, err := base.Build(t.Context(), Build{Package: "example.org/m"})
	if err != nil {
		t.Fatal(err)
	}

	tests, err := binary.Run(t.Context(), Run{Tests: ".", Framed: true})
	want := []Case{{"TestUnfinishedLine", Passed}, {"TestDeadline", Passed}, {"TestFails", Failed}, {"TestSkipped", Skipped}}
	if err != nil || !slices.Equal(tests.Cases, want) || tests.Passed || !tests.Finished || !strings.Contains(string(tests.Output), "old") {
		t.Errorf("got %v and %v, want %v from the base's code\n%s", tests.Cases, err, want, tests.Output)
	}

	want = []Case{{"TestUnfinishedLine", Running}}
	if early, found := tests.CasesAt("old"); !found || !slices.Equal(early, want) || tests.Latest != (Case{"TestSkipped", Skipped}) {
		t.Errorf("got %v at the first output, and %v at the end", early, tests.Latest)
	}

	benchmarks, err := binary.Run(t.Context(), Run{Benchtime: "1x", Benchmarks: []string{"BenchmarkOne", "BenchmarkFails"}, Framed: true})
	want = []Case{{"BenchmarkOne", Passed}, {"BenchmarkFails", Failed}}
	if err != nil || !slices.Equal(benchmarks.Cases, want) || !benchmarks.Finished {
		t.Errorf("got %v and %v, want %v\n%s", benchmarks.Cases, err, want, benchmarks.Output)
	}

	rows, err := binary.Run(t.Context(), Run{Benchtime: "1x", Benchmarks: []string{"BenchmarkOneOfTwo/json/gzip", "BenchmarkOneOfTwo/json"}})
	if err != nil || strings.Count(string(rows.Output), "BenchmarkOneOfTwo/json") != 2 {
		t.Errorf("got %v, want both rows, although one name begins the other:\n%s", err, rows.Output)
	}

	hanging, err := binary.Run(t.Context(), Run{Benchtime: "1x", Framed: true, Limit: 100 * time.Millisecond})
	if err != nil || !hanging.TimedOut || hanging.Finished {
		t.Errorf("got %+v and %v, want a run that has timed out", hanging, err)
	}
}

func TestSuiteLimit(t *testing.T) {
	for flags, want := range map[string]time.Duration{"": 10 * time.Minute, "-timeout=2m": 2 * time.Minute, "-timeout=0": noTimeout} {
		tree := Tree{Go: Env{"GOFLAGS": flags}}
		var err error
		if tree.Limit, err = tree.Go.timeout(); err != nil || tree.SuiteLimit() != want {
			t.Errorf("GOFLAGS=%s: got %v and %v, want %v", flags, tree.SuiteLimit(), err, want)
		}
	}
}
