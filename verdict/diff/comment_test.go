package diff

import (
	"fmt"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/verdict"
)

// manyBenchmarks returns twenty runs of 600 benchmarks. The last takes about lastNanos per op, the others 1000 ns.
func manyBenchmarks(t *testing.T, lastNanos int) verdict.Record {
	t.Helper()
	var lines strings.Builder
	for i := range 600 {
		nanoseconds := 1000
		if i == 599 {
			nanoseconds = lastNanos
		}
		for run := range 20 {
			fmt.Fprintf(&lines, "BenchmarkDecodeEnvelope/size=%d-4 100 %d ns/op 640 B/op 3 allocs/op\n", i, nanoseconds+run)
		}
	}
	r, err := verdict.Read([]byte(lines.String()))
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestMarkdownFitsIntoComment(t *testing.T) {
	var out strings.Builder
	if err := WriteMarkdown(&out, Compare(manyBenchmarks(t, 1000), manyBenchmarks(t, 5000), Options{})); err != nil {
		t.Fatal(err)
	}
	if out.Len() > 65_536 {
		t.Errorf("%d bytes are more than GitHub takes", out.Len())
	}
	for _, want := range []string{"size=599 | slower", "more lines are left out", "</details>"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the comment lacks %q", want)
		}
	}
}

func TestSeparateRunsMayDifferByMachine(t *testing.T) {
	r := Compare(manyBenchmarks(t, 1000), manyBenchmarks(t, 1200), Options{})
	if notes := strings.Join(r.Notes, "\n"); r.Verdict != "COSTLIER" || !strings.Contains(notes, "another machine") {
		t.Errorf("%s, with the notes %q", r.Verdict, notes)
	}
}
