package rule

import (
	"math"
	"time"
)

// msgpath check measures allocations in two ways, and each has weaknesses that the other lacks. Tracing can itself add
// an allocation, and alters scheduling. An untraced run, with go test -benchmem, includes start-up work, rounds down,
// and does not say which line allocates.

// UntracedIterationFactor returns how many times more iterations an untraced run should have than a trace. took is the
// duration of an untraced run with as many iterations as the trace. The allocations that fill a queue or a pool look
// like work per message in a short trace, but become negligible per message in a longer run.
func UntracedIterationFactor(took time.Duration) int {
	const (
		maxFactor      = 10
		targetDuration = time.Second / 2
	)
	return max(1, int(targetDuration/max(took, targetDuration/maxFactor)))
}

// WithUntraced corrects change, the result of [CompareRuns] for allocations, with untraced runs of the ordinary test
// binaries. If all untraced runs show the change, it sets IsConfirmed, even for allocations outside the steady count,
// such as a pool's. If none of them does, it returns the zero Change. Otherwise it returns change as it is.
func WithUntraced(change Change, before, after []Work, untraced Spread) Change {
	if change.By == Unchanged || min(len(untraced.Before), len(untraced.After)) < RunsPerSide {
		return change
	}
	traced := Spread{Before: amountsOf(before), After: amountsOf(after)}
	if !change.Rose {
		traced, untraced = traced.reversed(), untraced.reversed()
	}
	rawFigure := ByCount
	if change.By.InBytes() {
		rawFigure = ByBytes
	}
	switch {
	case confirms(untraced.rangesOf(rawFigure), traced.rangesOf(rawFigure)):
		// Larger messages may need more allocations in the same code.
		change.IsConfirmed = change.IsConfirmed || SameSize(before[0], after[0])
	case rulesOut(untraced, traced):
		return Change{}
	}
	return change
}

// An untraced run shows a traced rise only if its own rise is more than minUntracedShare of the traced one. The longest
// untraced run has ten times the iterations of a trace, so one-time work shrinks to a tenth per message there.
const minUntracedShare = 0.25

// confirms reports whether all untraced runs show a rise that all traces have.
func confirms(untraced, traced ranges) bool {
	return traced.minRise() > 0 && untraced.minRise() > minUntracedShare*traced.minRise()
}

// rulesOut reports whether no pair of untraced runs shows the rise of the traces, in the count or in the bytes.
// go test rounds both down, so untraced runs say nothing about a rise of less than one allocation and one byte.
func rulesOut(untraced, traced Spread) bool {
	if traced.rangesOf(ByCount).maxRise() < 1 && traced.rangesOf(ByBytes).maxRise() < 1 {
		return false
	}
	tolerated := minUntracedShare * max(0, traced.rangesOf(ByBytes).minRise())
	return !untraced.HasHigherCount() && untraced.rangesOf(ByBytes).maxRise() <= tolerated
}

// HasHigherCount reports whether some run after the change has more events than some run before it. Once that is true
// of the untraced runs, further runs cannot make [WithUntraced] rule out a rise.
func (s Spread) HasHigherCount() bool { return s.rangesOf(ByCount).maxRise() > 0 }

// HasLowerCount reports whether every run after the change has fewer events than every run before it, and fewer than
// tracedBefore, the trace before the change. The second condition is needed because untraced runs also count events of
// set-up and of other workloads, and removing those saves nothing per message.
func (s Spread) HasLowerCount(tracedBefore Amount) bool {
	counts := s.rangesOf(ByCount)
	return counts.after.high < min(counts.before.low, math.Round(tracedBefore.Count))
}

func (s Spread) reversed() Spread { return Spread{Before: s.After, After: s.Before} }

func amountsOf(runs []Work) (all []Amount) {
	for _, run := range runs {
		all = append(all, run.Amount)
	}
	return all
}
