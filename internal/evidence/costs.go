package evidence

import (
	"math"

	"github.com/msgpath/msgpath/verdict"
)

// IsCost reports whether an event is an allocation or a system call. Traces count these since format 3.
func IsCost(event string) bool { return event == "alloc" || event == "read" || event == "write" }

// Tolerances for costs. docs/trace.md states them.
const (
	oneMore        = 0.5  // events per message
	allocatedShare = 0.02 // of the bytes before
	// An iteration with thousands of copies is long enough for timers and collections to recur in it.
	copiedShare = 0.001
)

// costSince is [Work.Since] for a cost. ByCount is only worth reporting: it has what depends on scheduling.
func (w Work) costSince(before Work) Measure {
	events, bytes := w.Count-before.Count, w.Bytes-before.Bytes
	// In both steady figures the total must agree. The same allocations become steady when own code
	// takes them over from a library, when two lines that took turns become one, or when a varying
	// number happens to be whole.
	if steady := w.Steady - before.Steady; steady > max(oneMore, copiedShare*before.copies) && events-w.elsewhereSince(before) > max(oneMore, steady/2) {
		return BySteady
	}
	slack := allocatedShare*before.SteadyBytes + copiedShare*before.copied + smallestEvent
	high := before.SteadyBytes + slack
	if steady := before; !before.sameSize(w) {
		steady.Bytes = before.SteadyBytes
		_, high = steady.ByteRange(w)
	}
	if w.SteadyBytes > high && math.Abs(bytes) > max(slack, (w.SteadyBytes-before.SteadyBytes)/2) {
		return BySteadyBytes
	}
	exact := isWhole(w.Count, countTolerance/2) && isWhole(before.Count, countTolerance/2)
	if events > max(oneMore, copiedShare*before.copies) && (exact || events > max(2*oneMore-countTolerance, before.Count/2)) {
		return ByCount
	}
	return Unchanged
}

// elsewhereSince returns the rise of the count at the call sites that both runs have, and that have
// no steady allocation in either. Those are a library's goroutines, whose noise would hide one more.
func (w Work) elsewhereSince(before Work) (rise float64) {
	was := make(map[string]verdict.Fact)
	for _, f := range before.facts {
		was[f.Site] = f
	}
	for _, f := range w.facts {
		if old, known := was[f.Site]; known && old.Steady == 0 && f.Steady == 0 {
			rise += f.Count - old.Count
		}
	}
	return rise
}
