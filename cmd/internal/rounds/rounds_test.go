package rounds

import (
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/internal/evidence/format"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

// A machine makes pairs whose log ratio is normal. Each takes some virtual time.
type machine struct {
	random    *rand.Rand
	deviation []float64 // by series
	slowdown  float64
	each      time.Duration
}

func (m machine) pair(series int) (before, after float64, err error) {
	time.Sleep(m.each)
	return 1, (1 + m.slowdown) * math.Exp(m.deviation[series]*m.random.NormFloat64()), nil
}

func (m machine) choose(t *testing.T) []int {
	t.Helper()
	counts, err := Choose(len(m.deviation), len(m.deviation), m.pair)
	if err != nil {
		t.Fatal(err)
	}
	return counts
}

// answer times the first series for as many rounds as a pilot chooses, and returns what diff says.
func (m machine) answer(t *testing.T) string {
	var sides [2]verdict.Record
	series := verdict.Series{Scenario: "micro", Path: "zerocopy"}
	for round := range m.choose(t)[0] {
		before, after, _ := m.pair(0)
		for side, seconds := range []float64{before, after} {
			r := &sides[side]
			r.Environment = map[string]string{verdict.Pairing: "test"}
			r.Runs = append(r.Runs, verdict.Run{Series: series, Number: round + 1, Format: string(format.GoTest)})
			r.Samples = append(r.Samples, verdict.Sample{Series: series, Metric: verdict.CPUTime, Run: round + 1, Value: seconds})
		}
	}
	return diff.Compare(sides[0], sides[1], diff.Options{}).Times[0].Answer
}

func TestPowerAndFalsePositiveRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const trials = 400
		for _, deviation := range []float64{0.02, 0.1} {
			m := machine{random: rand.New(rand.NewPCG(1, 2)), deviation: []float64{deviation}, each: 250 * time.Millisecond}
			alarms, detections := 0, 0
			for range trials {
				if m.slowdown = 0; m.answer(t) != diff.NoChange {
					alarms++
				}
				if m.slowdown = 0.05; m.answer(t) == diff.Slower {
					detections++
				}
			}
			if alarms > trials/40 || detections < trials*9/10 {
				t.Errorf("deviation %v: %d false alarms and %d detections in %d trials each", deviation, alarms, detections, trials)
			}
		}
	})
}

func TestNoisySeriesGetsTheTimeThatOthersLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := machine{random: rand.New(rand.NewPCG(1, 2)), deviation: []float64{0, 0.04, 5}, each: time.Second}
		started := time.Now()
		counts := m.choose(t)
		total := time.Since(started) + time.Duration(counts[0]+counts[1]+counts[2])*m.each
		if counts[0] != Fewest || counts[1] <= Fewest || counts[2] <= counts[1] || total > Limit || total < Limit*3/4 {
			t.Errorf("rounds %v take %s with the pilot, and the limit is %s", counts, total, Limit)
		}
	})
}

func TestSlowSeriesGetFewestRoundsAfterShortPilot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := machine{random: rand.New(rand.NewPCG(1, 2)), deviation: []float64{1, 1}, each: time.Minute}
		started := time.Now()
		if counts := m.choose(t); !slices.Equal(counts, []int{Fewest, Fewest}) || time.Since(started) > Limit {
			t.Errorf("rounds %v after a pilot of %s", counts, time.Since(started))
		}
	})
}

func TestInvalidRunsAndErrors(t *testing.T) {
	counts, err := Choose(1, 1, func(int) (float64, float64, error) { return 1, 0, nil })
	if err != nil || !slices.Equal(counts, []int{Fewest}) {
		t.Errorf("invalid runs: rounds %v, %v", counts, err)
	}
	interrupted := errors.New("interrupted")
	if _, err := Choose(1, 1, func(int) (float64, float64, error) { return 0, 0, interrupted }); !errors.Is(err, interrupted) {
		t.Errorf("got %v, want the error of the pair", err)
	}
}
