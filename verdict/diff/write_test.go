package diff

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/msgpath/msgpath/internal/testutil/golden"
	"github.com/msgpath/msgpath/verdict"
)

var writers = map[string]func(io.Writer, Result) error{"txt": WriteText, "md": WriteMarkdown, "csv": WriteCSV, "json": WriteJSON}

func written(t *testing.T, format string, r Result) string {
	t.Helper()
	var out bytes.Buffer
	if err := writers[format](&out, r); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// regression is a change as a reviewer meets one, measured in eight runs a side: one more
// hash on two paths, which take 40 % longer, and one decode less on another.
func regression(t *testing.T) Result {
	before, after := bench(t), bench(t)
	slower := make(map[string]float64)
	for _, path := range []string{"envelope", "zerocopy"} {
		for scenario, node := range map[string]string{"macro": "B", "micro": "node"} {
			after = add(after, scenario, path, node, "archive.archive", "hash", "archive/archive.go:164")
			slower[scenario+" "+path] = 1.4
		}
	}
	after.Facts = slices.DeleteFunc(after.Facts, func(f verdict.Fact) bool { return f.Path == "baseline" && f.Site == "relay.on_recv" })
	for _, r := range []*verdict.Record{&before, &after} { // the same samples in the same order, whatever else the file has
		r.Samples = nil
		measured := bench(t)
		for _, run := range measured.Runs {
			for _, metric := range []string{verdict.CPUTime, verdict.WallTime, verdict.Allocated, verdict.PeakHeap} {
				r.Samples = append(r.Samples, verdict.Sample{Series: run.Series, Metric: metric, Run: 1, Value: measured.Sample(run, metric, 0)})
			}
		}
	}
	random := rand.New(rand.NewPCG(5, 6))
	before, _ = sessions(before, 8, 0.1, random, nil)
	_, after = sessions(after, 8, 0.1, random, slower)
	return Compare(before, after, Options{})
}

func TestGolden(t *testing.T) {
	lost := edit(bench(t), "macro zerocopy B relay.envelope", oneMore)
	lost.Runs[0].Unusable = "1 of 100 messages was lost"
	for name, r := range map[string]Result{
		"regression": regression(t),
		"lock":       Compare(file(t, "../testdata/light.lock"), edit(bench(t), "- envelope - relay.handler", oneMore), Options{}),
		"same":       Compare(bench(t), bench(t), Options{}),
		"unusable":   Compare(bench(t), lost, Options{}),
		"logos":      Compare(file(t, "testdata/logos-step1.csv"), file(t, "testdata/logos-step3.csv"), Options{}),
	} {
		text := written(t, "txt", r)
		golden.Equal(t, filepath.Join("testdata", name+".txt"), []byte(text))
		for line := range strings.Lines(text) {
			if n := utf8.RuneCountInString(strings.TrimSuffix(line, "\n")); n > 100 || strings.HasSuffix(line, " \n") {
				t.Errorf("%s.txt: a line has %d columns, or ends in a space: %q", name, n, line)
			}
		}
	}
	golden.Equal(t, filepath.Join("testdata", "regression.md"), []byte(written(t, "md", regression(t))))
	golden.Equal(t, filepath.Join("testdata", "regression.csv"), []byte(written(t, "csv", regression(t))))
}

// JSON holds everything that the other formats print.
func TestJSONReadsBack(t *testing.T) {
	want := regression(t)
	var got Result
	in := json.NewDecoder(strings.NewReader(written(t, "json", want)))
	in.DisallowUnknownFields()
	if err := in.Decode(&got); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, got, cmpopts.IgnoreUnexported(Result{}, Cause{}, Change{}, Problem{}, Time{})); diff != "" {
		t.Errorf("what was read back differs (-want +got):\n%s", diff)
	}
	for format := range writers {
		if written(t, format, got) != written(t, format, want) {
			t.Errorf("%s of what was read back differs", format)
		}
	}
}

// No name or reason of a file becomes markup, or breaks a line of a CSV.
func TestForeignNames(t *testing.T) {
	before, after := bench(t), bench(t)
	after.Runs[0].Unusable = "a|b <script>\n# c, \"d\""
	r := Compare(before, after, Options{})
	for _, bad := range []string{"<script>", "\n#"} {
		if text := written(t, "md", r); strings.Contains(text, bad) {
			t.Errorf("the Markdown has %q:\n%s", bad, text)
		}
	}
	rows, err := csv.NewReader(strings.NewReader(written(t, "csv", r))).ReadAll()
	if err != nil || !strings.Contains(rows[1][8], after.Runs[0].Unusable) {
		t.Errorf("CSV: %v, %q", err, rows)
	}
}

type brokenPipe struct{}

var errBroken = errors.New("broken pipe")

func (brokenPipe) Write([]byte) (int, error) { return 0, errBroken }

func TestWriteErrors(t *testing.T) {
	for format, write := range writers {
		if err := write(brokenPipe{}, Compare(bench(t), bench(t), Options{})); !errors.Is(err, errBroken) {
			t.Errorf("%s: %v, want %v", format, err, errBroken)
		}
	}
}
