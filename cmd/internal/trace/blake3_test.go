package trace

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

// traceBlake3 traces the benchmarks of testdata/blake3 with a version of zeebo/blake3.
func traceBlake3(t *testing.T, version string) verdict.Record {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata/blake3")); err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(dir, "go.mod")
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, bytes.Replace(text, []byte("v0.3.0"), []byte(version), 1), 0o600); err != nil {
		t.Fatal(err)
	}
	return traceBenchmarks(t, buildBenchmark(t, dir, "."), "N=20")
}

// Both versions of the library are in use. msgpath trace and msgpath check must not report an upgrade as a change.
func TestBlake3Versions(t *testing.T) {
	skipUnlessLong(t)
	older, newer := traceBlake3(t, "v0.2.4"), traceBlake3(t, "v0.3.0")
	hashed := make(map[verdict.Series]bool)
	for _, f := range newer.Facts {
		if f.Event == "hash" && f.Count >= 1 {
			hashed[f.Series] = true
		}
	}
	if len(hashed) != 12 {
		t.Errorf("%d of 12 benchmarks have a hash: %v", len(hashed), hashed)
	}
	if result := diff.Compare(older, newer, diff.Options{EveryChange: true}); result.Exit != verdict.ExitOK {
		t.Errorf("the versions differ: %s", result.Headline()[0].Sentence)
	}
}
