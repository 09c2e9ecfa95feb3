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

func render(t *testing.T, format string, r Result) string {
	t.Helper()
	var out bytes.Buffer
	if err := writers[format](&out, r); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// regression returns the result for a typical change, with eight runs before and after. Two paths hash once more and
// take 40 % longer, and a third decodes once less.
func regression(t *testing.T) Result {
	before, after := benchData(t), benchData(t)
	slower := make(map[string]float64)
	for _, path := range []string{"envelope", "zerocopy"} {
		for scenario, node := range map[string]string{"macro": "B", "micro": "node"} {
			after = addFact(after, scenario, path, node, "archive.archive", "hash", "archive/archive.go:164")
			slower[scenario+" "+path] = 1.4
		}
	}
	after.Facts = slices.DeleteFunc(after.Facts, func(f verdict.Fact) bool { return f.Path == "baseline" && f.Site == "relay.on_recv" })
	for _, r := range []*verdict.Record{&before, &after} { // a fixed list of samples keeps the noise reproducible
		r.Samples = nil
		measured := benchData(t)
		for _, run := range measured.Runs {
			for _, metric := range []string{verdict.CPUTime, verdict.WallTime, verdict.Allocated, verdict.PeakHeap} {
				r.Samples = append(r.Samples, verdict.Sample{Series: run.Series, Metric: metric, Run: 1, Value: measured.Sample(run, metric, 0)})
			}
		}
	}
	random := rand.New(rand.NewPCG(5, 6))
	before, _ = noisyRuns(before, 8, 0.1, random, nil)
	_, after = noisyRuns(after, 8, 0.1, random, slower)
	return Compare(before, after, Options{})
}

func TestGolden(t *testing.T) {
	lost := editFacts(benchData(t), "macro zerocopy B relay.envelope", oneMore)
	lost.Runs[0].Unusable = "1 of 100 messages was lost"
	for name, r := range map[string]Result{
		"regression": regression(t),
		"lock":       Compare(readFile(t, "../testdata/light.lock"), editFacts(benchData(t), "- envelope - relay.handler", oneMore), Options{}),
		"same":       Compare(benchData(t), benchData(t), Options{}),
		"unusable":   Compare(benchData(t), lost, Options{}),
		"logos":      Compare(readFile(t, "testdata/logos-step1.csv"), readFile(t, "testdata/logos-step3.csv"), Options{}),
	} {
		text := render(t, "txt", r)
		golden.Equal(t, filepath.Join("testdata", name+".txt"), []byte(text))
		for line := range strings.Lines(text) {
			if n := utf8.RuneCountInString(strings.TrimSuffix(line, "\n")); n > 100 || strings.HasSuffix(line, " \n") {
				t.Errorf("%s.txt: a line has %d columns, or ends in a space: %q", name, n, line)
			}
		}
	}
	golden.Equal(t, filepath.Join("testdata", "regression.md"), []byte(render(t, "md", regression(t))))
	golden.Equal(t, filepath.Join("testdata", "regression.csv"), []byte(render(t, "csv", regression(t))))
}

// A Result that is read back from JSON must print the same as the original in every format.
func TestJSONReadsBack(t *testing.T) {
	want := regression(t)
	var got Result
	in := json.NewDecoder(strings.NewReader(render(t, "json", want)))
	in.DisallowUnknownFields()
	if err := in.Decode(&got); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, got, cmpopts.IgnoreUnexported(Result{}, Cause{}, Change{}, Problem{}, Time{})); diff != "" {
		t.Errorf("what was read back differs (-want +got):\n%s", diff)
	}
	for format := range writers {
		if render(t, format, got) != render(t, format, want) {
			t.Errorf("%s of what was read back differs", format)
		}
	}
}

// Names and failure reasons come from input files. They must not become Markdown markup or split a CSV row.
func TestInputNamesAreEscaped(t *testing.T) {
	before, after := benchData(t), benchData(t)
	after.Runs[0].Unusable = "a|b <script>\n# c, \"d\""
	const site = `<script>a,"b"`
	after = addFact(after, "macro", "zerocopy", "B", site, "hash")
	r := Compare(before, after, Options{})
	for _, bad := range []string{"<script>", "\n#"} {
		if text := render(t, "md", r); strings.Contains(text, bad) {
			t.Errorf("the Markdown has %q:\n%s", bad, text)
		}
	}
	rows, err := csv.NewReader(strings.NewReader(render(t, "csv", r))).ReadAll()
	if err != nil || !strings.Contains(rows[1][8], after.Runs[0].Unusable) {
		t.Errorf("CSV: %v, %q", err, rows)
	}
	if !slices.Contains(slices.Concat(rows...), site) {
		t.Errorf("no cell of the CSV holds the call site %s: %q", site, rows)
	}
}

type brokenPipe struct{}

var errBroken = errors.New("broken pipe")

func (brokenPipe) Write([]byte) (int, error) { return 0, errBroken }

func TestWriteErrors(t *testing.T) {
	for format, write := range writers {
		if err := write(brokenPipe{}, Compare(benchData(t), benchData(t), Options{})); !errors.Is(err, errBroken) {
			t.Errorf("%s: %v, want %v", format, err, errBroken)
		}
	}
}
