package rule

import (
	"math"
	"slices"

	"github.com/msgpath/msgpath/internal/evidence/event"
)

// SteadyCount returns the steady count of a call stack over a whole run. size is [MessageSize.Largest].
//
// A call stack may handle a message in several chunks, or several messages in one batch, and how many
// depends on sizes and scheduling. The stack's bytes do not. So the steady count per message is the median of
// the count, the bytes in message sizes, and 1: ten chunks of one message count once, a batch of ten
// counts ten times, and a loop that handles the whole message twice counts twice.
func SteadyCount(kind event.Kind, total Amount, messages, size float64) float64 {
	if !kind.CanBeChunked() || IsUnsized(kind, total.Count, total.Bytes) {
		return total.Count
	}
	candidates := []float64{total.Count, total.Bytes / max(size, 1), messages}
	slices.Sort(candidates)
	return candidates[1]
}

// A MessageSize is the size of the messages of a traced run.
type MessageSize struct {
	Bytes   float64
	From    string  // the source of Bytes, as in Work.SizeFrom
	Largest float64 // the most bytes of one message that a single event handles
}

// InferSize returns the size of a message. bytes has, for each kind of event, the most bytes of one message that a
// single event handles.
//
// A change of the code must not alter the size. So the size is not taken from copies unless they are far larger than
// all other events. If two kinds of events handle about the whole message, the size is the smaller of the two.
func InferSize(bytes map[event.Kind]float64) MessageSize {
	const (
		minCopyFactor     = 4
		maxEncodingFactor = 3 // the factor by which an encoding may exceed its payload
	)
	sizes := []float64{0, 0}
	for kind, size := range bytes {
		if kind != event.Copy {
			sizes = append(sizes, size)
		}
	}
	slices.Sort(sizes)
	largest := sizes[len(sizes)-1]
	second := sizes[len(sizes)-2]
	copied := bytes[event.Copy]
	switch {
	case copied > minCopyFactor*largest:
		return MessageSize{Bytes: copied, From: SizeFromCopies, Largest: copied}
	case second > largest/maxEncodingFactor:
		return MessageSize{Bytes: second, Largest: largest}
	}
	return MessageSize{Bytes: largest, Largest: largest}
}

// Declared returns s with the size bytes that b.SetBytes has declared. It returns s unchanged if bytes is too small
// for a message, because SetBytes(1) is a way to print messages per second.
func (s MessageSize) Declared(bytes float64) MessageSize {
	if bytes < minEventBytes {
		return s
	}
	return MessageSize{Bytes: bytes, From: SizeDeclared, Largest: max(s.Largest, bytes)}
}

// AccumulatesMessages reports whether the copies by which a buffer grew over a whole run are those of one
// buffer that keeps all messages. Such copies count as start-up work: they are few and large, and their bytes
// per message depend on where the run ends. size is as for [SteadyCount].
func AccumulatesMessages(total Amount, messages, size float64) bool {
	const minGrowthFactor = 1.25 // the smallest factor by which append grows a slice
	maxSteps := 1 + math.Log(total.Bytes/max(size, minEventBytes))/math.Log(minGrowthFactor)
	areFew := total.Count < messages && total.Count <= maxSteps
	areLarge := total.Bytes > 2*size*total.Count
	return areFew && areLarge
}

// IsWholeRate reports whether a line allocates a positive whole number of times per message, apart from the
// messages in flight. That distinguishes the allocations that every message makes from those that depend on
// scheduling and garbage collection. Call stacks cannot distinguish them, because many pools have no function New.
func IsWholeRate(rate float64) bool {
	const inFlight = 0.045 // allocations per message; less than ranges.slack
	return rate > halfEvent && isWhole(rate, inFlight)
}

// SteadyRate returns the part of rate, a line's allocations per message, that would be there in any run. A whole rate
// counts in full. Any other rate depends on scheduling or on the content. It counts as 1, or as 0 if it is well
// below 1 or the memory may be reused. A linear ramp leads from 0 to 1, so that there is no step for noise to cross.
func SteadyRate(rate float64, reused bool) float64 {
	const (
		rampStart = 0.75
		rampEnd   = 0.95
	)
	switch {
	case IsWholeRate(rate):
		return min(rate, math.Round(rate))
	case reused:
		return 0
	}
	ramp := (rate - rampStart) / (rampEnd - rampStart)
	return min(rate, 1, max(0, ramp))
}

// SteadyGrowth returns the steady count, over a whole run, of a call stack that grows a slice, a buffer
// or a map. total.Steady is the stack's share of [SteadyRate].
//
// The steps in which a container grows depend on sizes, so they count as one per message or as two. A
// container that outlives the messages does not grow several times for each message, unless it is from a pool.
func SteadyGrowth(total Amount, messages float64, pooled bool) float64 {
	const severalSteps = 1.5
	if !pooled && total.Count >= severalSteps*messages {
		return min(total.Count, 2*messages)
	}
	return min(total.Steady, messages)
}
