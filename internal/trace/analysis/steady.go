package analysis

import (
	"slices"

	"github.com/msgpath/msgpath/internal/evidence/event"
	"github.com/msgpath/msgpath/internal/evidence/rule"
)

// loop is the chains that differ only by recursion, with their sums.
type loop struct {
	chains       []*Chain
	count, bytes float64
}

func (l loop) isCopy() bool { return l.chains[0].kind() == event.Copy }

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

// messageSize infers the size of a message from the events that are not the growth of a buffer.
func messageSize(loops []loop, messages float64) rule.MessageSize {
	largest := make(map[event.Kind]float64)
	for _, l := range loops {
		if first := l.chains[0]; !first.isGrowth() {
			largest[first.kind()] = max(largest[first.kind()], l.bytes/max(l.count, messages))
		}
	}
	return rule.InferSize(largest)
}

// dropEnclosing removes the methods that do not count because they call a codec. Until then they show the size
// and the number of the messages, which would otherwise be taken from the headers that they pass on.
func (r *Run) dropEnclosing() {
	r.Chains = slices.DeleteFunc(r.Chains, func(c Chain) bool { return c.encloses })
}

// setSteady sets the size of a run's messages and each chain's steady count.
func (r *Run) setSteady(messages, declaredSize float64) {
	size := messageSize(loopsOf(r.Chains), messages).Declared(declaredSize)
	r.Size = size.Bytes
	r.SizeFrom = size.From
	r.dropEnclosing()
	for _, l := range loopsOf(r.Chains) {
		first := l.chains[0]
		total := rule.Amount{Count: l.count, Bytes: l.bytes}
		if first.isGrowth() && rule.AccumulatesMessages(total, messages, size.Largest) {
			for _, c := range l.chains {
				c.Startup = true
			}
			continue
		}
		if l.isCopy() {
			r.CopyStacks += min(1, l.count/messages)
		}
		if l.isCopy() && !first.isDirect() {
			continue // a library's copies depend on its buffers, so only their bytes are compared
		}
		if first.movesPointers() {
			continue // a list refers to the bytes of a message, and is no copy of them
		}
		steady := rule.SteadyCount(first.kind(), total, messages, size.Largest)
		for _, c := range l.chains {
			c.Steady = steady * c.Count / l.count
		}
	}
}
