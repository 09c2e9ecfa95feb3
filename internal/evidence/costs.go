package evidence

import "math"

// IsCost reports whether an event is an allocation or a system call. Traces count these since format 3.
func IsCost(event string) bool { return event == "alloc" || event == "read" || event == "write" }

// Tolerances for costs. docs/trace.md states them.
const (
	oneMore        = 0.5  // events per message
	allocatedShare = 0.02 // of the bytes before
)

// costSince is [Work.Since] for a cost. ByCount is only worth reporting: it has what depends on scheduling.
func (w Work) costSince(before Work) Measure {
	events, bytes := w.Count-before.Count, w.Bytes-before.Bytes
	// In both steady figures the total must agree. The same allocations become steady when own code
	// takes them over from a library, or when two lines that took turns become one.
	if w.Steady-before.Steady > oneMore && events > oneMore {
		return BySteady
	}
	slack := allocatedShare*before.SteadyBytes + smallestEvent
	high := before.SteadyBytes + slack
	if steady := before; !before.sameSize(w) {
		steady.Bytes = before.SteadyBytes
		_, high = steady.ByteRange(w)
	}
	if w.SteadyBytes > high && math.Abs(bytes) > slack {
		return BySteadyBytes
	}
	whole := func(count float64) bool { return math.Abs(count-math.Round(count)) < countTolerance/2 }
	if events > oneMore && (whole(w.Count) && whole(before.Count) || events > max(2*oneMore-countTolerance, before.Count/2)) {
		return ByCount
	}
	return Unchanged
}
