package rule

import (
	"math"
	"slices"

	"github.com/msgpath/msgpath/internal/evidence/event"
)

// SteadyCount returns the steady count of a call stack over a whole run. size is the most bytes that
// one event takes of one message.
//
// A call stack may handle a message in several chunks, or several messages in one batch, and how many
// depends on sizes and scheduling. Its bytes do not. So the steady count per message is the median of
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
	From    string  // as in [Work]
	Largest float64 // the most bytes that one event takes of one message
}

// InferSize returns the size of a message. bytes has, for each kind of event, the most bytes that one
// event takes of one message.
//
// The size must not follow a change of the code. So it is not taken from copies unless they are far
// larger than all other events. Of two kinds of events on about the whole message, it is the smaller.
func InferSize(bytes map[event.Kind]float64) MessageSize {
	const (
		farLarger  = 4
		aboutWhole = 3 // the factor by which an encoding may exceed its payload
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
	case copied > farLarger*largest:
		return MessageSize{Bytes: copied, From: SizeFromCopies, Largest: copied}
	case second > largest/aboutWhole:
		return MessageSize{Bytes: second, Largest: largest}
	}
	return MessageSize{Bytes: largest, Largest: largest}
}

// Declared returns the size that b.SetBytes has declared, unless that is too small to be a message's:
// SetBytes(1) is a way to print messages per second.
func (s MessageSize) Declared(bytes float64) MessageSize {
	if bytes < smallestEvent {
		return s
	}
	return MessageSize{Bytes: bytes, From: SizeDeclared, Largest: max(s.Largest, bytes)}
}

// AccumulatesMessages reports whether the copies by which a buffer grew over a whole run are those of one
// buffer that keeps all messages. They are start-up work then: they are few and large, and their bytes
// per message depend on where the run ends. size is as for [SteadyCount].
func AccumulatesMessages(total Amount, messages, size float64) bool {
	const slowestGrowth = 1.25 // the factor of append
	mostSteps := 1 + math.Log(total.Bytes/max(size, smallestEvent))/math.Log(slowestGrowth)
	areFew := total.Count < messages && total.Count <= mostSteps
	areLarge := total.Bytes > 2*size*total.Count
	return areFew && areLarge
}

// IsWholeRate reports whether a line allocates a positive whole number of times per message, apart from
// the messages in flight. That tells the allocations that every message makes from those that depend
// on scheduling and garbage collection. Call stacks cannot, because many pools have no function New.
func IsWholeRate(rate float64) bool {
	const inFlight = 0.045 // below the slack of repeated runs
	return rate > halfEvent && isWhole(rate, inFlight)
}

// SteadyRate returns how many of a line's allocations per message would be there in any run. A whole
// number counts in full. Any other number depends on scheduling or on the content. It stands for one
// per message, or for none if it is well below 1 or the memory may be reused. A ramp joins the two, so
// that there is no step for noise to cross.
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
// or a map. total.Steady is its share of [SteadyRate].
//
// The steps in which a container grows depend on sizes, so they count as one per message or as two. A
// container that outlives the messages does not grow several times for each, unless it is from a pool.
func SteadyGrowth(total Amount, messages float64, pooled bool) float64 {
	const several = 1.5
	if !pooled && total.Count >= several*messages {
		return min(total.Count, 2*messages)
	}
	return min(total.Steady, messages)
}
