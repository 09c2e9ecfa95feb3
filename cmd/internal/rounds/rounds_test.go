package rounds

import (
	"errors"
	"math"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/internal/judge/format"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/diff"
)

// A machine simulates pairs of benchmark runs, one before and one after a change, in virtual time. The logarithm of the
// ratio of their times is normally distributed.
type machine struct {
	random    *rand.Rand
	deviation []float64 // standard deviation of the log ratio, for each series (benchmark)
	slowdown  float64
	pairTime  time.Duration
}

func (m machine) pair(_, series int) (before, after float64, err error) {
	time.Sleep(m.pairTime)
	return 1, (1 + m.slowdown) * math.Exp(m.deviation[series]*m.random.NormFloat64()), nil
}

// run lets Choose measure the noise in its pilot rounds, and then runs the planned rounds. It returns the
// {before, after} times of each series.
func (m machine) run(t *testing.T) [][][2]float64 {
	t.Helper()
	plan, err := Choose(len(m.deviation), len(m.deviation), m.pair)
	if err != nil {
		t.Fatal(err)
	}
	times := make([][][2]float64, len(m.deviation))
	for round, series := range plan.All() {
		before, after, _ := m.pair(round, series)
		times[series] = append(times[series], [2]float64{before, after})
	}
	return times
}

// answer times the first series for as many rounds as Choose plans, and returns diff's answer, such as diff.Slower.
func (m machine) answer(t *testing.T) string {
	var sides [2]verdict.Record
	series := verdict.Series{Scenario: "micro", Path: "zerocopy"}
	for round, pair := range m.run(t)[0] {
		for side, seconds := range pair {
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
			m := machine{random: rand.New(rand.NewPCG(1, 2)), deviation: []float64{deviation}, pairTime: 250 * time.Millisecond}
			alarms, detections := 0, 0
			for range trials {
				m.slowdown = 0
				if m.answer(t) != diff.NoChange {
					alarms++
				}
				m.slowdown = 0.05
				if m.answer(t) == diff.Slower {
					detections++
				}
			}
			// At the promised rate of 1 %, more than 10 false alarms in 400 have a probability of 0.3 %.
			if alarms > 10 || detections < trials*9/10 {
				t.Errorf("deviation %v: %d false alarms and %d detections in %d trials each", deviation, alarms, detections, trials)
			}
		}
	})
}

func TestNoisySeriesGetsTheRemainingTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := machine{random: rand.New(rand.NewPCG(1, 2)), deviation: []float64{0, 0.04, 5}, pairTime: time.Second}
		started := time.Now()
		times := m.run(t)
		quiet, usual, noisy := len(times[0]), len(times[1]), len(times[2])
		if total := time.Since(started); quiet != Fewest || usual <= Fewest || noisy <= usual || total > Limit || total < Limit*9/10 {
			t.Errorf("%d, %d and %d rounds take %s with the pilot, and the limit is %s", quiet, usual, noisy, total, Limit)
		}
	})
}

func TestSlowSeriesSpendTheirTimeOnRoundsAndNotOnPilot(t *testing.T) {
	for pairTime, want := range map[time.Duration]int{4 * time.Second: 20, time.Minute: Fewest} {
		synctest.Test(t, func(t *testing.T) {
			m := machine{random: rand.New(rand.NewPCG(1, 2)), deviation: []float64{0, 0}, pairTime: pairTime}
			started := time.Now()
			rounds := len(m.run(t)[1])
			if pilot := time.Since(started) - time.Duration(2*rounds)*pairTime; rounds != want || pilot != 2*pairTime {
				t.Errorf("pairs of %s: %d rounds after a pilot of %s, want %d after one round", pairTime, rounds, pilot, want)
			}
		})
	}
}

func TestFixedRoundsHaveNoTimeLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		plan, pairs := Fixed(2, 30), 0
		for range plan.All() {
			time.Sleep(time.Minute)
			pairs++
		}
		if pairs != 60 || plan.Pairs() != 60 {
			t.Errorf("%d pairs of %d planned, want 60", pairs, plan.Pairs())
		}
	})
}

func TestRoundsGrowWithSeriesThatShareTheFalsePositiveRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// The log ratios are ±0.1, with a deviation of 0.1054. sampleSize has the effect ln(1.05)/(1.3×0.1054) = 0.356,
		// and ((z + 1.645) / 0.356)² + z²/2 is 143.9 for z = 2.576 (1 series) and 189.3 for z = 3.189 (7 series).
		for compared, want := range map[int]int{1: 144, 7: 190} {
			plan, err := Choose(1, compared, func(round, _ int) (float64, float64, error) {
				return 1, math.Exp(0.2*float64(round%2) - 0.1), nil
			})
			if err != nil || plan.Pairs() != want {
				t.Errorf("%d series compared: %d rounds, %v; want %d", compared, plan.Pairs(), err, want)
			}
		}
	})
}

func TestZeroDurationsGetAllRoundsThatFit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		plan, err := Choose(1, 1, func(int, int) (float64, float64, error) {
			time.Sleep(time.Second)
			return 0, 0, nil
		})
		if want := int(Limit.Seconds()) - pilotRounds; err != nil || plan.Pairs() != want {
			t.Errorf("%d rounds, %v; want %d", plan.Pairs(), err, want)
		}
	})
}

func TestErrorEndsPilot(t *testing.T) {
	interrupted := errors.New("interrupted")
	if _, err := Choose(1, 1, func(int, int) (float64, float64, error) { return 0, 0, interrupted }); !errors.Is(err, interrupted) {
		t.Errorf("got %v, want the error of the pair", err)
	}
}
