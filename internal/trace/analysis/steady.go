package analysis

import (
	"maps"
	"math"
	"slices"
)

// loop is the chains that differ only by recursion, with their sums.
type loop struct {
	chains       []*Chain
	count, bytes float64
}

func (l loop) isCopy() bool { return l.chains[0].Event == "copy" }

// loopsOf groups the chains that are neither start-up work nor costs.
func loopsOf(chains []Chain) (all []loop) {
	index := make(map[string]int)
	for i := range chains {
		c := &chains[i]
		if c.Startup || c.isCost() {
			continue
		}
		key := c.loopKey()
		at, known := index[key]
		if !known {
			at, all = len(all), append(all, loop{})
			index[key] = at
		}
		all[at] = loop{append(all[at].chains, c), all[at].count + c.Count, all[at].bytes + c.Bytes}
	}
	return all
}

// messageSize returns the size of a message, where it comes from, and the most bytes that one
// event takes of one message.
//
// The size must not follow a change of the code. So it is not taken from copies unless they are far
// larger than all other events, and of two kinds of events on about the whole message it is the smaller.
func messageSize(loops []loop, messages float64) (size float64, from string, most float64) {
	byEvent := make(map[string]float64)
	for _, l := range loops {
		if event := l.chains[0].Event; !l.chains[0].isGrowth() {
			byEvent[event] = max(byEvent[event], l.bytes/max(l.count, messages))
		}
	}
	copied := byEvent["copy"]
	delete(byEvent, "copy")
	sizes := append([]float64{0, 0}, slices.Sorted(maps.Values(byEvent))...)
	second, most := sizes[len(sizes)-2], sizes[len(sizes)-1]
	switch {
	case copied > 4*most:
		return copied, FromCopies, copied
	case second > most/3:
		return second, "", most
	}
	return most, "", most
}

// accumulates reports whether the loop is the growth of one buffer that keeps all messages. Its
// moves are few and large, and their bytes per message depend on where the run ends.
func (l loop) accumulates(messages, size float64) bool {
	const slowestGrowth = 1.25 // of append
	return l.chains[0].isGrowth() && l.count < messages && l.bytes > 2*size*l.count && l.count <= 1+math.Log(l.bytes/max(size, 64))/math.Log(slowestGrowth)
}

// setSteady sets the size of a run's messages, unless it is declared, and each chain's steady count.
//
// A stack may handle a message in several pieces, or several messages in one batch, and how many
// depends on sizes and scheduling. Its bytes do not. So the steady count per message is the
// median of the count, the bytes in message sizes, and 1: ten pieces of one message count once,
// a batch of ten counts ten times, and a loop that handles the whole message twice counts twice.
func (r *Run) setSteady(messages, declaredSize float64) {
	loops := loopsOf(r.Chains)
	size, from, most := messageSize(loops, messages)
	if r.Size, r.SizeFrom = size, from; declaredSize >= 64 { // SetBytes(1) is a way to print messages per second
		r.Size, r.SizeFrom, most = declaredSize, Declared, max(most, declaredSize)
	}
	for _, l := range loops {
		steady := 0.0
		switch first := l.chains[0]; {
		case l.accumulates(messages, most):
			for _, c := range l.chains {
				c.Startup = true
			}
			continue
		case first.Event == "sign" || first.Event == "verify": // never in pieces
			steady = l.count
		case !l.isCopy() || first.isDirect():
			steady = slices.Sorted(slices.Values([]float64{l.count, messages, l.bytes / max(most, 1)}))[1]
		}
		if l.isCopy() {
			r.CopyStacks += min(1, l.count/messages)
		}
		for _, c := range l.chains {
			c.Steady = steady * c.Count / l.count
		}
	}
}
