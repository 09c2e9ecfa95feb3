package rounds

import (
	"iter"
	"math"
	"slices"
	"time"

	"github.com/aclements/go-moremath/stats"

	"github.com/msgpath/msgpath/internal/judge/rule"
)

// A series is one benchmark that is compared. A pair is one run of it before a change and one after, and a round has
// one pair of each series that still needs one. The pilot is a few first rounds that only measure the noise.

const (
	// Limit is the time limit for one call of [Choose] together with the rounds that it plans.
	Limit = 3 * time.Minute

	// Fewest is the minimum number of rounds that [Choose] plans. They are run even if that exceeds [Limit].
	Fewest = 10

	targetSlowdown = 0.05
	power          = 0.95 // probability of detecting targetSlowdown
	pilotRounds    = 10
	maxPilotTime   = Limit / 3

	// deviationMargin multiplies the standard deviation that the pilot has measured. With a pilot of 10 rounds, the true
	// deviation exceeds the product in one case out of five (Browne 1995: plan with the 80 % upper confidence limit).
	deviationMargin = 1.3

	// unlimitedRounds is more rounds than fit into Limit, so that only the deadline ends the series.
	unlimitedRounds = 1_000_000
)

// A Plan says how many rounds to run for each of the series that are measured together.
type Plan struct {
	counts   []int         // number of rounds, by series
	deadline time.Time     // zero if there is no time limit
	pairTime time.Duration // mean duration of a pair in the pilot
}

// Fixed returns a plan of count rounds for each of the given number of series, without a time limit.
func Fixed(series, count int) Plan {
	return Plan{counts: slices.Repeat([]int{count}, series)}
}

// A Pair runs a series once with the old and once with the new code, and returns the times. Rounds are numbered from 1.
type Pair func(round, series int) (before, after float64, err error)

// Choose runs a pilot for a group of series that are measured together, and returns their plan. series is the size of
// the group. compared is the number of series in all groups; the significance level is divided by it. If the pilot
// would take more than a third of [Limit], Choose abandons it and plans as many rounds as fit into Limit. If pair
// fails, Choose stops and returns that error.
func Choose(series, compared int, pair Pair) (Plan, error) {
	started := time.Now()
	plan := Fixed(series, unlimitedRounds)
	plan.deadline = started.Add(Limit)
	logRatios := make([][]float64, series)
	for round := 1; round <= pilotRounds; round++ {
		for i := range series {
			before, after, err := pair(round, i)
			if err != nil {
				return Plan{}, err
			}
			logRatios[i] = append(logRatios[i], math.Log(after/before))
		}
		roundTime := time.Since(started) / time.Duration(round)
		plan.pairTime = roundTime / time.Duration(max(series, 1))
		if roundTime*pilotRounds > maxPilotTime && round < pilotRounds {
			return plan, nil
		}
	}
	for i := range series {
		plan.counts[i] = sampleSize(stats.StdDev(logRatios[i]), rule.Alpha/float64(compared))
	}
	return plan, nil
}

// sampleSize returns the number of rounds that a two-sided paired t-test at the significance level alpha needs to
// detect targetSlowdown. deviation is the standard deviation of the pilot's log ratios.
func sampleSize(deviation, alpha float64) int {
	if math.IsNaN(deviation) { // a time was 0, below the clock's resolution
		return unlimitedRounds
	}
	critical := stats.StdNormal.InvCDF(1 - alpha/2)
	effect := math.Log1p(targetSlowdown) / (deviationMargin * deviation)
	normalApprox := math.Pow((critical+stats.StdNormal.InvCDF(power))/effect, 2)
	correction := critical * critical / 2 // from the normal to the t distribution (Guenther 1981)
	return max(Fewest, int(math.Ceil(min(normalApprox+correction, unlimitedRounds))))
}

// All yields the round, numbered from 1, and the series of each planned pair, one round after the other. Because the
// series are interleaved, a noisy period costs each series one round, and a series that is too noisy to decide cannot
// use up the time of the others.
//
// After [Fewest] rounds, All stops when the time left until the deadline is less than twice that of the slowest round.
func (p Plan) All() iter.Seq2[int, int] {
	return func(yield func(round, series int) bool) {
		var longest time.Duration
		for round := 1; slices.ContainsFunc(p.counts, func(count int) bool { return count >= round }); round++ {
			started := time.Now()
			if round > Fewest && !p.deadline.IsZero() && started.Add(2*longest).After(p.deadline) {
				return
			}
			for series, count := range p.counts {
				if round <= count && !yield(round, series) {
					return
				}
			}
			longest = max(longest, time.Since(started))
		}
	}
}

// Pairs estimates how many pairs [Plan.All] will yield, for a display of progress.
func (p Plan) Pairs() (pairs int) {
	for _, count := range p.counts {
		pairs += count
	}
	if p.pairTime == 0 {
		return pairs
	}
	pairsInTime := int(time.Until(p.deadline) / p.pairTime)
	return min(pairs, max(pairsInTime, Fewest*len(p.counts)))
}
