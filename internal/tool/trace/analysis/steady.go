package analysis

import "slices"

// loop is the chains that differ only by recursion, with their sums.
type loop struct {
	chains       []*Chain
	count, bytes float64
}

func (l loop) isCopy() bool { return l.chains[0].Event == "copy" }

// loopsOf groups the chains that are not start-up work.
func loopsOf(chains []Chain) (all []loop) {
	index := make(map[string]int)
	for i := range chains {
		c := &chains[i]
		if c.Startup {
			continue
		}
		at, known := index[c.loopKey()]
		if !known {
			at, all = len(all), append(all, loop{})
			index[c.loopKey()] = at
		}
		all[at] = loop{append(all[at].chains, c), all[at].count + c.Count, all[at].bytes + c.Bytes}
	}
	return all
}

// messageSize returns the most bytes that one event takes of one message. It does not follow
// the copies unless they are far larger than all other events, so that adding or removing a
// copy leaves it as it is.
func messageSize(loops []loop, messages float64) (size float64, fromCopies bool) {
	var copied, other float64
	for _, l := range loops {
		if size := l.bytes / max(l.count, messages); l.isCopy() {
			copied = max(copied, size)
		} else {
			other = max(other, size)
		}
	}
	if copied > 4*other {
		return copied, true
	}
	return other, false
}

// setSteady sets the size of a run's messages, at least declaredSize, and each chain's steady count.
//
// A stack may handle a message in several pieces, or several messages in one batch, and how many
// depends on sizes and scheduling. Its bytes do not. So the steady count per message is the
// median of the count, the bytes in message sizes, and 1: ten pieces of one message count once,
// a batch of ten counts ten times, and a loop that handles the whole message twice counts twice.
func (r *Run) setSteady(messages, declaredSize float64) {
	loops := loopsOf(r.Chains)
	size, fromCopies := messageSize(loops, messages)
	r.Size, r.SizeFromCopies = max(size, declaredSize), fromCopies && declaredSize < size/2
	for _, l := range loops {
		if l.isCopy() {
			r.CopyStacks += min(1, l.count/messages)
		}
		if l.isCopy() && !l.chains[0].isDirect() {
			continue
		}
		three := []float64{l.count, messages, l.bytes / max(r.Size, 1)}
		slices.Sort(three)
		for _, c := range l.chains {
			c.Steady = three[1] * c.Count / l.count
		}
	}
}
