package diff

import (
	"math"
	"slices"

	"github.com/msgpath/msgpath/internal/evidence/event"
	"github.com/msgpath/msgpath/internal/evidence/rule"
	"github.com/msgpath/msgpath/verdict"
)

// withoutMovedCopies prepares the explanation of a changed steady count of copies. A library's copies have no
// steady count, so one that has only moved into own code, or out of it, would be named as a cause:
//
//	buffered.ReadByte()  =>  r.Read(frame) // bufio called r.Read before
//
// It returns the runs without such copies, and the figure that shows the rest of the change. If there
// is no rest, it returns the runs as they are, so it never alters a verdict.
func withoutMovedCopies(before, after tracedRun, rose bool) (was, is tracedRun, by rule.Measure) {
	moved := make(map[string]bool)
	copiersAfter := copiersOf(after.stacks)
	for frame, old := range copiersOf(before.stacks) {
		now := copiersAfter[frame]
		hasSameBytes := math.Abs(now.bytes-old.bytes) < 1
		moved[frame] = hasSameBytes && math.Abs(now.inLibraries-old.inLibraries) >= 1
	}
	was, is = before.withoutCopiers(moved), after.withoutCopiers(moved)
	if len(was.stacks.chains) == len(before.stacks.chains) { // nothing has moved
		return before, after, rule.BySteady
	}
	less, more := was.work, is.work
	if !rose {
		less, more = more, less
	}
	if by = rule.Rise(event.Copy, less, more); by == rule.Unchanged {
		return before, after, rule.BySteady
	}
	return was, is, by
}

// A copier is the innermost frame of copies, such as a line of bytes.(*Reader).Read. A copy that is really
// added raises its bytes.
type copier struct {
	bytes       float64 // per message
	inLibraries float64 // those of the bytes that have no steady count
}

func copiersOf(s stacks) map[string]copier {
	all := make(map[string]copier)
	for _, chain := range s.chains {
		if len(chain.Frames) == 0 {
			continue
		}
		c := all[chain.Frames[0]]
		c.bytes += chain.Bytes / s.messages
		if chain.Steady == 0 {
			c.inLibraries += chain.Bytes / s.messages
		}
		all[chain.Frames[0]] = c
	}
	return all
}

// withoutCopiers returns the run without the stacks and the steady count of some copiers. It keeps
// their bytes, on which tolerances depend.
func (r tracedRun) withoutCopiers(frames map[string]bool) tracedRun {
	r.stacks.chains = slices.DeleteFunc(slices.Clone(r.stacks.chains), func(chain verdict.Chain) bool {
		isLeftOut := len(chain.Frames) > 0 && frames[chain.Frames[0]]
		if isLeftOut {
			r.work.Steady -= chain.Steady / r.stacks.messages
		}
		return isLeftOut
	})
	return r
}
