package diff

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/msgpath/msgpath/verdict"
)

// driftingPairs returns 24 before/after pairs of runs for each of seven series. The machine's speed varies by 25 %
// between pairs and by 3 % within a pair. The first series gets slower by the given factor, and has one outlier.
func driftingPairs(random *rand.Rand, factor float64) (before, after verdict.Record) {
	before, after = noisyRuns(cpuTimes(), 24, 0.02, random, map[string]float64{"macro path0": factor})
	for i := range before.Samples {
		drift := math.Exp(0.25 * random.NormFloat64())
		before.Samples[i].Value *= drift
		after.Samples[i].Value *= drift
	}
	before.Samples[0].Value *= 2
	before.Environment, after.Environment = map[string]string{verdict.Pairing: "x"}, map[string]string{verdict.Pairing: "x"}
	return before, after
}

func TestPairedRunsDetectFivePercentSlowdown(t *testing.T) {
	const trials = 100
	random := rand.New(rand.NewPCG(5, 6))
	paired, unpaired, alarms := 0, 0, 0
	for range trials {
		before, after := driftingPairs(random, 1.05)
		for i, x := range Compare(before, after, Options{}).Times {
			if i == 0 && x.Answer == Slower && math.Abs(x.Ratio-1.05) < 0.025 {
				paired++
			} else if x.Answer != NoChange {
				alarms++
			}
		}
		after.Environment[verdict.Pairing] = "another session"
		if Compare(before, after, Options{}).Times[0].Answer == Slower {
			unpaired++
		}
	}
	if paired < 95 || unpaired > 5 || alarms > 3 {
		t.Errorf("of %d slowdowns, pairs found %d and independent runs %d; %d false alarms", trials, paired, unpaired, alarms)
	}
}

// With only nine pairs, no outliers are trimmed, so the result must equal Student's t-test. These log ratios have a
// mean of 1.2444 and a standard deviation of 0.6598, so t is 5.659 with 8 degrees of freedom.
func TestPairedTestIsStudentsWithoutTrimming(t *testing.T) {
	var values runValues
	for _, d := range []float64{1.2, 2.4, 1.3, 1.3, 0, 1, 1.8, 0.8, 1.4} {
		values.before = append(values.before, 1)
		values.after = append(values.after, math.Exp(d))
	}
	if p := newPairedTest(values).pValue(); math.Abs(p-0.000477) > 1e-5 {
		t.Errorf("p = %v, want 0.000477", p)
	}
}

func TestRecordPairedWithItself(t *testing.T) {
	r, _ := driftingPairs(rand.New(rand.NewPCG(1, 1)), 1)
	if got := Compare(r, r, Options{}).Times[0]; got.Answer != NoChange || got.P != 1 {
		t.Errorf("got %+v", got)
	}
}

func TestTimingMethodsAreNotCompared(t *testing.T) {
	before, after := driftingPairs(rand.New(rand.NewPCG(1, 1)), 2)
	after.Settings = map[string]string{verdict.Timing: "consecutive slices"}
	if got := Compare(before, after, Options{}).Times[0]; got.Answer != NotJudged || got.Reason != "timing method differs" {
		t.Errorf("got %+v", got)
	}
}
