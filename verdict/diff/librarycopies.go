package diff

import (
	"math"
	"slices"

	"github.com/msgpath/msgpath/internal/judge/event"
	"github.com/msgpath/msgpath/internal/judge/rule"
	"github.com/msgpath/msgpath/verdict"
)

// withoutMovedCopies removes from two traced runs the copies that have only moved from a library into the program's own
// code, or back:
//
//	buffered.ReadByte()  =>  r.Read(frame) // bufio called r.Read before
//
// The steady count (the count that is corrected for sizes and scheduling) includes only the copies of own code. Such a
// move therefore changes it, and would be named as a cause although the same bytes are copied.
//
// It also returns the measure that shows the remaining change. If no change remains, it returns the runs as they are.
// So it affects which lines are named, and never the verdict.
func withoutMovedCopies(before, after tracedRun, rose bool) (restBefore, restAfter tracedRun, measure rule.Measure) {
	moved := make(map[string]bool)
	bytesAfter := copiedBytesByFrame(after.stacks)
	for frame, old := range copiedBytesByFrame(before.stacks) {
		now := bytesAfter[frame]
		hasSameBytes := math.Abs(now.bytes-old.bytes) < 1
		moved[frame] = hasSameBytes && math.Abs(now.libraryBytes-old.libraryBytes) >= 1
	}
	restBefore, restAfter = before.withoutInnermostFrames(moved), after.withoutInnermostFrames(moved)
	if len(restBefore.stacks.chains) == len(before.stacks.chains) { // nothing has moved
		return before, after, rule.BySteady
	}
	less, more := restBefore.work, restAfter.work
	if !rose {
		less, more = more, less
	}
	if measure = rule.Rise(event.Copy, less, more); measure == rule.Unchanged {
		return before, after, rule.BySteady
	}
	return restBefore, restAfter, measure
}

// copiedBytes sums the copies that have the same innermost frame, such as a line of bytes.(*Reader).Read. A new copy
// raises bytes, whereas a copy that has moved into or out of a library changes only libraryBytes.
type copiedBytes struct {
	bytes        float64 // per message
	libraryBytes float64 // the part of bytes whose steady count is 0, as for the copies of a library
}

func copiedBytesByFrame(s stacks) map[string]copiedBytes {
	all := make(map[string]copiedBytes)
	for _, chain := range s.chains {
		if len(chain.Frames) == 0 {
			continue
		}
		c := all[chain.Frames[0]]
		c.bytes += chain.Bytes / s.divisor
		if chain.Steady == 0 {
			c.libraryBytes += chain.Bytes / s.divisor
		}
		all[chain.Frames[0]] = c
	}
	return all
}

// withoutInnermostFrames returns r without the call stacks whose innermost frame is in frames. It subtracts their
// steady count from r.work, but not their bytes, because the tolerances of rule.Rise depend on the total bytes.
func (r tracedRun) withoutInnermostFrames(frames map[string]bool) tracedRun {
	r.stacks.chains = slices.DeleteFunc(slices.Clone(r.stacks.chains), func(chain verdict.Chain) bool {
		isLeftOut := len(chain.Frames) > 0 && frames[chain.Frames[0]]
		if isLeftOut {
			r.work.Steady -= chain.Steady / r.stacks.divisor
		}
		return isLeftOut
	})
	return r
}
