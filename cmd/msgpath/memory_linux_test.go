package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/msgpath/msgpath/internal/testutil"
)

// Each side of the diff has 4.4 MB: 5,000 benchmarks of 10 runs each.
func TestDiffPeakMemoryOnLargeFiles(t *testing.T) {
	testutil.Slow(t)
	var text bytes.Buffer
	for i := range 50_000 {
		fmt.Fprintf(&text, "BenchmarkCase%d/size=1024-8 \t 1000000\t %d ns/op\t 1 decodes/op\t 640 B/op\t 3 allocs/op\n", i/10, 1000+i%10)
	}
	file := filepath.Join(t.TempDir(), "large.txt")
	if err := os.WriteFile(file, text.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
	diff := exec.CommandContext(t.Context(), "msgpath", "diff", file, file)
	out, err := diff.Output()
	if want := "SAME: all 5000 counts of decodes\nNote: times were not compared"; err != nil || !bytes.HasPrefix(out, []byte(want)) {
		t.Fatalf("got %.80q, %v; want %q", out, err, want)
	}
	if peak := diff.ProcessState.SysUsage().(*syscall.Rusage).Maxrss * 1024; peak > 400e6 {
		t.Errorf("diff of two files of %d bytes took %d MB, want at most 400", text.Len(), peak/1e6)
	}
}
