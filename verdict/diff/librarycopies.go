package diff

import (
	"math"
	"slices"

	"github.com/msgpath/msgpath/internal/evidence/event"
	"github.com/msgpath/msgpath/internal/evidence/rule"
	"github.com/msgpath/msgpath/verdict"
)

// withoutMovedCopies prepares two runs for explaining a changed steady count of copies. A library's copies have no
// steady count, so a copy that has only moved from a library into own code, or back, would be named as a cause:
//
//	buffered.ReadByte()  =>  r.Read(frame) // bufio called r.Read before
//
// It returns the runs without such copies, and the measure that shows the remaining change. If no change remains, it
// returns the runs as they are, so it never alters a verdict.
func withoutMovedCopies(before, after tracedRun, rose bool) (restBefore, restAfter tracedRun, measure rule.Measure) {
	moved := make(map[string]bool)
	copiersAfter := copiersOf(after.stacks)
	for frame, old := range copiersOf(before.stacks) {
		now := copiersAfter[frame]
		hasSameBytes := math.Abs(now.bytes-old.bytes) < 1
		moved[frame] = hasSameBytes && math.Abs(now.libraryBytes-old.libraryBytes) >= 1
	}
	restBefore, restAfter = before.withoutCopiers(moved), after.withoutCopiers(moved)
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

// A copier sums the copies that have the same innermost frame, such as a line of bytes.(*Reader).Read. A copy that
// was really added raises the copier's bytes, and one that only moved does not.
type copier struct {
	bytes        float64 // per message
	libraryBytes float64 // the part of bytes that has no steady count
}

func copiersOf(s stacks) map[string]copier {
	all := make(map[string]copier)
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

// withoutCopiers returns r without the call stacks whose innermost frame is in frames, and without their steady
// count. It keeps their bytes in r.work, because tolerances depend on the bytes.
func (r tracedRun) withoutCopiers(frames map[string]bool) tracedRun {
	r.stacks.chains = slices.DeleteFunc(slices.Clone(r.stacks.chains), func(chain verdict.Chain) bool {
		isLeftOut := len(chain.Frames) > 0 && frames[chain.Frames[0]]
		if isLeftOut {
			r.work.Steady -= chain.Steady / r.stacks.divisor
		}
		return isLeftOut
	})
	return r
}
