package verdict

import (
	"math"
	"strings"
	"testing"
)

// ratioRecord returns a slow and a fast series of n runs each, from a machine that gets slower with every run.
func ratioRecord(n int) Record {
	var r Record
	for number := 1; number <= n; number++ {
		for path, seconds := range map[string]float64{"fast": 1, "slow": 2} {
			run := Run{Series: Series{"macro", path}, Number: number}
			r.Runs = append(r.Runs, run)
			r.Samples = append(r.Samples, Sample{Series: run.Series, Run: number, Metric: CPUTime, Value: seconds * float64(number)})
		}
	}
	return r
}

func TestJudgeRatios(t *testing.T) {
	fast, slow := Series{"macro", "fast"}, Series{"macro", "slow"}
	for name, c := range map[string]struct {
		runs  int
		ratio Ratio
		want  string
		exit  int
	}{
		"no goal":       {7, Ratio{Of: slow, By: fast}, "", ExitOK},
		"met":           {7, Ratio{Of: fast, By: slow, AtLeast: 0.5}, RatioPass, ExitOK},
		"missed":        {7, Ratio{Of: fast, By: slow, AtLeast: 0.6}, RatioFail, ExitFailed},
		"low enough":    {7, Ratio{Of: slow, By: fast, AtMost: 2}, RatioPass, ExitOK},
		"too much":      {7, Ratio{Of: slow, By: fast, AtMost: 1.9}, RatioFail, ExitFailed},
		"few runs":      {5, Ratio{Of: fast, By: slow, AtLeast: 0.1}, RatioInconclusive, ExitOK},
		"few, at most":  {5, Ratio{Of: fast, By: slow, AtMost: 9}, RatioInconclusive, ExitOK},
		"another":       {7, Ratio{Of: fast, By: Series{"micro", "slow"}, AtLeast: 0.1}, RatioMissing, ExitUnexamined},
		"not measured":  {7, Ratio{Of: fast, By: slow, AtLeast: 0.1, Metric: WallTime}, RatioMissing, ExitUnexamined},
		"never counted": {7, Ratio{Of: fast, By: slow, AtMost: 1, Metric: "decodes/msg"}, RatioMissing, ExitUnexamined},
	} {
		t.Run(name, func(t *testing.T) {
			if c.ratio.Metric == "" {
				c.ratio.Metric = CPUTime
			}
			r := ratioRecord(c.runs)
			got := JudgeRatios(r, []Ratio{c.ratio})
			if got[0].Outcome != c.want {
				t.Errorf("%+v, want %q", got[0], c.want)
			}
			if code := RatioExitCode(r, got); code != c.exit {
				t.Errorf("exit code %d, want %d", code, c.exit)
			}
		})
	}
	if code := RatioExitCode(Record{}, nil); code != ExitUnexamined {
		t.Errorf("exit code %d without ratios", code)
	}
}

// Ratios pair run i of one series with run i of the other. A pair with an invalid run is dropped, and the exit code
// becomes ExitUnusable.
func TestRatiosPairRunsByNumber(t *testing.T) {
	r := ratioRecord(8)
	r.Runs[0].Unusable = "lost a message"
	ratios := JudgeRatios(r, []Ratio{{Name: "slow / fast", Metric: CPUTime, Of: Series{"macro", "slow"}, By: Series{"macro", "fast"}}})
	if j := ratios[0]; j.Runs != 7 || j.Median != 2 || j.Low != 2 || j.High != 2 {
		t.Errorf("%+v, want 2 in each of 7 runs", j)
	}
	if code := RatioExitCode(r, ratios); code != ExitUnusable {
		t.Errorf("exit code %d, want %d", code, ExitUnusable)
	}
}

func TestWriteRatios(t *testing.T) {
	judged := func(name, metric string, atLeast, median float64, runs int, outcome string) JudgedRatio {
		j := JudgedRatio{Ratio: Ratio{Name: name, Metric: metric, AtLeast: atLeast}, Runs: runs, Median: median, Low: median - 0.01, High: median + 0.01, Outcome: outcome}
		if runs < 6 {
			j.Low, j.High = math.Inf(-1), math.Inf(1)
		}
		return j
	}
	for _, c := range []struct {
		ratios   []JudgedRatio
		markdown bool
		want     string
	}{
		{[]JudgedRatio{
			judged("raw / zerocopy", CPUTime, 0.95, 0.97, 30, RatioPass),
			judged("raw / disk", CPUTime, 0.6, 0.5, 2, RatioInconclusive),
			judged("nothing", CPUTime, 0, 0, 0, RatioMissing),
		}, false, `ratio           metric        goal    outcome          median (95 %)  runs
raw / zerocopy  CPU time/msg  ≥ 0.95  PASS          0.97 (0.96-0.98)    30
raw / disk      CPU time/msg  ≥ 0.60  INCONCLUSIVE              0.50     2
nothing         CPU time/msg          n/a                        n/a     0
`},
		{[]JudgedRatio{judged("a / b", CPUTime, 0, 2, 7, ""), judged("a / b", WallTime, 0, 1, 7, ""), judged("c / b", WallTime, 0, 3, 1, "")}, true, `| ratio, median (95 %) | runs | CPU time/msg | time/msg |
| --- | ---:| ---:| ---:|
| a / b | 7 | 2.00 (1.99-2.01) | 1.00 (0.99-1.01) |
| c / b | 1 |  | 3.00 |
`},
	} {
		var text strings.Builder
		if err := WriteRatios(&text, c.ratios, c.markdown); err != nil || text.String() != c.want {
			t.Errorf("%v\n%s", err, text.String())
		}
	}
}

func TestRatioGoal(t *testing.T) {
	for _, c := range []struct {
		ratio Ratio
		want  string
	}{
		{Ratio{}, ""},
		{Ratio{AtLeast: 0.5}, "≥ 0.50"},
		{Ratio{AtMost: 0.85}, "≤ 0.85"},
		{Ratio{AtLeast: 0.5, AtMost: 0.85}, "≥ 0.50 and ≤ 0.85"},
	} {
		if got := c.ratio.Goal(); got != c.want {
			t.Errorf("AtLeast %v, AtMost %v: got %q, want %q", c.ratio.AtLeast, c.ratio.AtMost, got, c.want)
		}
	}
}
