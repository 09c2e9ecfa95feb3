// Package rounds chooses how many pairs of runs a comparison of times takes, for msgpath bench-diff
// and msgpath check --times.
//
// A pilot estimates the variance of each series, and [Choose] returns the number of rounds that detects a
// slowdown of 5 % with that variance. The pilot's own pairs are discarded. The number of rounds is then
// independent of the data that the t-test sees, so the test keeps its false-positive rate. It would lose
// that rate if rounds were added until a difference showed.
package rounds

import (
	"math"
	"slices"
	"time"

	"github.com/aclements/go-moremath/stats"

	"github.com/msgpath/msgpath/internal/evidence/rule"
)

const (
	// Limit is the time for the pilot and the rounds of one group of series.
	Limit = 3 * time.Minute

	// Fewest is the number of rounds of the quietest series. It is taken even if that exceeds [Limit].
	Fewest = 10

	slowdown    = 0.05
	power       = 0.95 // probability of detecting slowdown
	pilotRounds = 10

	// A pilot of 10 underestimates the standard deviation by more than this factor in one case of five
	// (Browne 1995: plan with the 80 % upper confidence limit).
	pilotError = 1.3

	// reserve is the share of Limit that is not planned, because the machine may slow down.
	reserve = 0.15
)

// A Pair runs both sides of a series once, and returns their times. A time of 0 marks an invalid run.
type Pair func(series int) (before, after float64, err error)

// Choose runs a pilot for a group of series, and returns the number of rounds for each. compared is the
// number of series in all groups, which share the false-positive rate.
func Choose(series, compared int, pair Pair) ([]int, error) {
	started := time.Now()
	pilots := make([]pilot, series)
	for range pilotRounds {
		for i := range pilots {
			if err := pilots[i].add(i, pair); err != nil {
				return nil, err
			}
		}
		if time.Since(started) > Limit/2 { // the rest is too short for more than Fewest rounds
			break
		}
	}
	counts := make([]int, series)
	for i, p := range pilots {
		counts[i] = p.roundsNeeded(rule.Alpha / float64(compared))
	}
	left := time.Duration((1-reserve)*float64(Limit)) - time.Since(started)
	return within(left, counts, pilots), nil
}

// A pilot has the first pairs of one series.
type pilot struct {
	logRatios []float64
	pairs     int
	took      time.Duration
}

func (p *pilot) add(series int, pair Pair) error {
	started := time.Now()
	before, after, err := pair(series)
	p.took += time.Since(started)
	p.pairs++
	if before > 0 && after > 0 {
		p.logRatios = append(p.logRatios, math.Log(after/before))
	}
	return err
}

// roundsNeeded returns the sample size of a two-sided paired t-test at a significance level.
func (p pilot) roundsNeeded(alpha float64) int {
	if len(p.logRatios) < pilotRounds { // an invalid run fails the comparison anyway
		return Fewest
	}
	critical := stats.StdNormal.InvCDF(1 - alpha/2)
	effect := math.Log1p(slowdown) / (pilotError * stats.StdDev(p.logRatios))
	normal := math.Pow((critical+stats.StdNormal.InvCDF(power))/effect, 2)
	correction := critical * critical / 2 // from the normal to the t distribution (Guenther 1981)
	return max(Fewest, int(math.Ceil(normal+correction)))
}

// within lowers the largest numbers of rounds until all fit into a time. So a series that is too noisy
// to decide cannot take the rounds of the others.
func within(limit time.Duration, counts []int, pilots []pilot) []int {
	duration := func(most int) (total time.Duration) {
		for i, p := range pilots {
			total += time.Duration(min(counts[i], most)) * p.took / time.Duration(p.pairs)
		}
		return total
	}
	most := Fewest
	for slices.ContainsFunc(counts, func(n int) bool { return n > most }) && duration(most+1) <= limit {
		most++
	}
	for i := range counts {
		counts[i] = min(counts[i], most)
	}
	return counts
}
