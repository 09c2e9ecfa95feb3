package rule

import (
	"math"
	"slices"

	"github.com/msgpath/msgpath/internal/judge/event"
)

// RunsPerSide is how often msgpath check traces a benchmark before and after a change if the first traces differ.
// Suppose that the difference is due to a race, which makes each run cheap or costly independently of the others. The
// chance that all runs before are cheap and all runs after are costly is then at most 1 in 1,024.
const RunsPerSide = 5

// AreRepeats reports whether a series has enough runs to treat their differences as noise. Two runs are not enough:
// they may be two benchmarks, because a package and its external tests can use the same name.
func AreRepeats(runs int) bool { return runs >= 3 }

// WorthRepeating reports whether msgpath check should trace again although the total allocations did not change.
// steadyChange is the change, per message, in one source line's steady allocations: those that every message makes. The
// total can be misleading, because a line that allocates less by chance can cancel out a new allocation at another
// line.
func WorthRepeating(steadyChange float64) bool { return math.Abs(steadyChange) > halfEvent }

// A Change is the verdict on one kind of event in all traced runs of a series.
type Change struct {
	By    Measure // the figure that changed, or Unchanged
	Rose  bool
	Runs  int // number of runs with the changed code that show the rise or fall
	First int // index of the first such run

	// IsConfirmed says that the allocations of repeated runs differ too much to be noise, even if they are not in the
	// steady count. That happens when a pool stops or starts recycling. [WithUntraced] sets the field too.
	IsConfirmed bool
}

// CompareRuns applies [Rise] to several runs on each side.
//
// A run in after is worse if it does more work than every run in before. If repeats is false, one worse run makes the
// result a rise. If repeats is true, the runs differ only by noise, so all of them must be worse. The result is a fall
// if every run in before does more work than every run in after.
func CompareRuns(kind event.Kind, before, after []Work, repeats bool) Change {
	worse := runsExceedingAll(kind, after, before)
	allWorse := len(worse) == len(after)
	if allWorse || len(worse) > 0 && !repeats {
		first := worse[0]
		confirmed := kind == event.Alloc && repeats && stoppedRecycling(before, after)
		return Change{By: riseOrPoolMisses(kind, before[0], after[first]), Rose: true, Runs: len(worse), First: first, IsConfirmed: confirmed}
	}
	if len(runsExceedingAll(kind, before, after)) == len(before) {
		confirmed := kind == event.Alloc && repeats && stoppedRecycling(after, before)
		return Change{By: riseOrPoolMisses(kind, after[0], before[0]), Runs: len(after), IsConfirmed: confirmed}
	}
	return Change{}
}

// riseOrPoolMisses is like [Rise], but returns ByBytes instead of Unchanged if a pool seems to recycle less. The total
// allocated bytes of one run are too noisy to prove that, so the limits in a budget file use only Rise. But such a rise
// justifies repeating the run.
func riseOrPoolMisses(kind event.Kind, before, after Work) Measure {
	by := Rise(kind, before, after)
	if by == Unchanged && kind == event.Alloc && recyclesLess(before, after) {
		return ByBytes
	}
	return by
}

// runsExceedingAll returns the indexes of the runs that do more work than every run in others.
func runsExceedingAll(kind event.Kind, runs, others []Work) (indexes []int) {
	for i, run := range runs {
		isNotExceeded := func(other Work) bool { return riseOrPoolMisses(kind, other, run) == Unchanged }
		if !slices.ContainsFunc(others, isNotExceeded) {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// A Spread has the work of one source line, or one call stack, in each run before and after a change. Before and After
// are called its two sides.
type Spread struct {
	Before, After []Amount
}

// IsNoisy reports whether a comparison should ignore the work of a call stack, because it varies between the runs of
// one side and has not clearly changed. stack is the work of that call stack, and line the work of its innermost source
// line under all callers. A clear change in line reveals new work under callers that vary, and a clear change in stack
// reveals a new caller of a line that varies.
//
// Noise shows only in repeated runs: a race can end the same way for every message of one run, and the other way in the
// next run. Lines that are not noisy are still compared exactly, so one new allocation is detected even if another line
// varies by several.
func IsNoisy(line, stack Spread) bool {
	hasChanged := line.IsClearlyApart() || stack.IsClearlyApart()
	return !hasChanged && (line.Varies() || stack.Varies())
}

// VariesWithinAccepted replaces [IsNoisy] if s.Before is a count that the user has accepted, which is the highest of
// some earlier runs. It reports whether s varies and s.After does not clearly exceed that count. To exceed it clearly,
// all runs must be above it, by at least half of their range unless the accepted count is 0. Varying runs far below
// the count are treated as noise too, because their fall would otherwise cancel out a rise at another line.
func (s Spread) VariesWithinAccepted() bool {
	exceeds := s.holdsForAnyFigure(func(r ranges) bool {
		isClear := r.minRise() >= r.width()/2 || r.before.high == 0
		return r.minRise() > r.slack && isClear
	})
	return s.Varies() && !exceeds
}

// Varies reports whether any figure differs between the runs of one side.
func (s Spread) Varies() bool {
	return s.holdsForAnyFigure(func(r ranges) bool { return r.width() > r.slack })
}

// IsClearlyApart reports whether the two sides differ by more than a few runs could by chance. The gap between their
// ranges must be over half the width of the wider range. If one side is constant, any gap above the small tolerance
// ranges.slack is enough: a race would have had to end the same way in all runs of that side, and never that way on the
// other side.
func (s Spread) IsClearlyApart() bool {
	return s.holdsForAnyFigure(func(r ranges) bool {
		isWide := r.gap() > r.width()/2
		hasConstantSide := r.before.isConstant(r.slack) || r.after.isConstant(r.slack)
		return r.gap() > r.slack && (isWide || hasConstantSide)
	})
}

// Noise returns the size of a change that the variation of s could hide, in events, so that spreads can be ranked.
// 1,000 bytes count as one event.
func (s Spread) Noise() float64 {
	return max(s.rangesOf(BySteady).width(), s.rangesOf(ByBytes).width()/1000)
}

func (s Spread) holdsForAnyFigure(holds func(ranges) bool) bool {
	for _, figure := range []Measure{ByCount, BySteady, ByBytes, BySteadyBytes} {
		if holds(s.rangesOf(figure)) {
			return true
		}
	}
	return false
}

// ranges holds the range of one figure on each side.
type ranges struct {
	before, after span
	// slack is the difference that is ignored, because the messages still in flight at the end of a run can cause it.
	// It is smaller than the tolerances of [Rise].
	slack float64
}

func (s Spread) rangesOf(figure Measure) ranges {
	const fewBytes = 4
	r := ranges{before: spanOf(s.Before, figure), after: spanOf(s.After, figure), slack: countTolerance / 2}
	if figure.InBytes() {
		r.slack = bytesTolerance*r.before.high + fewBytes
	}
	return r
}

// width returns by how much the figure varies within a side.
func (r ranges) width() float64 { return max(r.before.high-r.before.low, r.after.high-r.after.low) }

// gap returns by how much all runs of one side exceed all runs of the other. It is negative if they overlap.
func (r ranges) gap() float64 { return max(r.after.low-r.before.high, r.before.low-r.after.high) }

// minRise returns by how much all runs after the change exceed all runs before it.
func (r ranges) minRise() float64 { return r.after.low - r.before.high }

// maxRise returns by how much the highest run after the change exceeds the lowest before it.
func (r ranges) maxRise() float64 { return r.after.high - r.before.low }

// A span is the range of one figure on one side.
type span struct {
	low, high float64
	runs      int
}

func spanOf(runs []Amount, figure Measure) span {
	s := span{low: math.Inf(1), runs: len(runs)}
	for _, run := range runs {
		s.low = min(s.low, figure.Of(run))
		s.high = max(s.high, figure.Of(run))
	}
	return s
}

// isConstant reports whether the figure is 0 in all runs, or is the same within slack in repeated runs.
func (s span) isConstant(slack float64) bool {
	return s.high == 0 || AreRepeats(s.runs) && s.high-s.low <= slack
}
