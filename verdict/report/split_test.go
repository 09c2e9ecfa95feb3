package report

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/verdict"
)

// meshRecord returns six runs of each path. micros gives each path's CPU time per delivery in microseconds.
func meshRecord(micros map[string]float64) (r verdict.Record) {
	for _, path := range []string{"zerocopy", "zerocopy+line", "raw", "raw+line"} {
		series := verdict.Series{Scenario: "mesh", Path: path}
		for run := 1; run <= 6; run++ {
			r.Runs = append(r.Runs, verdict.Run{Series: series, Number: run, Messages: 100})
			r.Samples = append(r.Samples,
				verdict.Sample{Series: series, Run: run, Metric: verdict.CPUTime, Value: micros[path] / 1e6},
				verdict.Sample{Series: series, Run: run, Metric: verdict.CopiesReceived, Value: 5})
		}
	}
	return r
}

func TestChartSplitsOutTheCostOfDuplicates(t *testing.T) {
	t.Parallel()
	// The chart shows mesh time minus line-topology time as the cost of duplicates. Noise can make that negative, as
	// for zerocopy here, but no bar may get a negative width.
	p := Page{Run: meshRecord(map[string]float64{"zerocopy": 300, "zerocopy+line": 310, "raw": 1000, "raw+line": 200})}
	var html, markdown strings.Builder
	dir := t.TempDir()
	p.Run.Samples = append(p.Run.Samples, verdict.Sample{Series: p.Run.Runs[0].Series, Run: 1, Metric: verdict.WallTime, Value: 1})
	for _, err := range []error{WriteHTML(&html, p), WriteMarkdown(&markdown, p), WritePictures(dir, p)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	svg, err := os.ReadFile(filepath.Join(dir, "mesh.svg"))
	if err != nil {
		t.Fatal(err)
	}
	for text, wants := range map[string][]string{
		html.String():     {`--width:20"></i><i class="node0" style="--width:80"`, `--width:30"></i><i class="node0" style="--width:0"`, "cost 800 µs of CPU time on raw"},
		markdown.String(): {"| raw | 200 µs | 800 µs | 1.00 ms |", "stand in a line"},
		string(svg):       {"200 µs + 800 µs"},
	} {
		for _, want := range wants {
			if !strings.Contains(text, want) {
				t.Errorf("no %q in\n%.6000s", want, text)
			}
		}
	}
	if noise := verdict.Noise(p.Run); noise != "" {
		t.Errorf("in a mesh raw may be slower than zerocopy: %s", noise)
	}
}

func TestMissedGoalFailsThePage(t *testing.T) {
	t.Parallel()
	r := meshRecord(map[string]float64{"zerocopy": 900, "zerocopy+line": 200, "raw": 1000, "raw+line": 200})
	ours, raw := verdict.Series{Scenario: "mesh", Path: "zerocopy"}, verdict.Series{Scenario: "mesh", Path: "raw"}
	for _, c := range []struct {
		ratio verdict.Ratio
		exit  int
		text  string
	}{
		{verdict.Ratio{Metric: verdict.CPUTime, Of: ours, By: raw, AtMost: 0.85}, verdict.ExitFailed, "A goal was missed"},
		{verdict.Ratio{Metric: verdict.CPUTime, Of: ours, By: raw, AtMost: 0.95}, verdict.ExitOK, "PASS"},
		{verdict.Ratio{Metric: verdict.CopiesReceived, Of: ours, AtMost: 4}, verdict.ExitFailed, "is 5.00 (5.00-5.00), and the goal is ≤ 4.00"},
		{verdict.Ratio{Metric: verdict.DeliveryIDHashes, Of: ours, AtMost: 1.1}, verdict.ExitUnexamined, "n/a"},
	} {
		p := Page{Run: r, Ratios: verdict.JudgeRatios(r, []verdict.Ratio{c.ratio})}
		var html strings.Builder
		if err := WriteHTML(&html, p); err != nil || p.ExitCode() != c.exit || !strings.Contains(html.String(), c.text) {
			t.Errorf("%+v: error %v and exit code %d, want %d and %q on the page", c.ratio, err, p.ExitCode(), c.exit, c.text)
		}
	}
}
