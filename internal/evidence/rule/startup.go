package rule

import "math"

// FewMessages is the length of a traced run below which start-up work cannot be told from work on
// every tenth message.
const FewMessages = 20

// Recurs reports whether a call stack has so many events per message that they are no stray part of set-up.
func Recurs(count float64) bool { return count > countTolerance }

// DoesNotGrow reports whether the work of a call stack is set-up or clean-up inside a benchmark's
// timer. total is its work in a run of n iterations, and probe its work in the run with b.N = 1, which
// go test always begins with.
//
// Set-up may vary a little. A stream that is never closed is one event in any run, but its bytes grow.
func DoesNotGrow(probe, total Amount, n float64) bool {
	const leastByteGrowth = 4
	sameCount := total.Count <= probe.Count+math.Floor(n/FewMessages)
	sameBytes := total.Bytes <= max(leastByteGrowth, n/FewMessages)*probe.Bytes
	return sameCount && sameBytes
}

// Grows reports whether the work of a call stack clearly grows with b.N, so that it is never start-up,
// however early it ends: a worker may handle all messages while the loop waits for the first. The
// arguments are as for [DoesNotGrow].
func Grows(probe, total Amount, n float64) bool {
	const share = 0.25 // of the growth that is proportional to n
	return probe.Count > 0 && (total.Count > share*n*probe.Count || total.Bytes > share*n*probe.Bytes)
}

// WarmUpEvents returns how many events of a call stack are a warm-up through the same stack: the
// intercept of the line through its counts in both runs. An intercept that is small beside the run
// is noise, and gives 0. The arguments are as for [DoesNotGrow].
func WarmUpEvents(probe, total Amount, n float64) float64 {
	perIteration := (total.Count - probe.Count) / (n - 1)
	constant := math.Round(probe.Count - perIteration)
	if constant > max(1, n/FewMessages) && constant < total.Count {
		return constant
	}
	return 0
}

// EndOfStartUp returns the number of messages after which a call stack must still run to count as work
// on messages. What ends sooner is lazy initialization, connections, and caches that fill.
func EndOfStartUp(messages int) int { return max(1, messages/4) }

// EndOfWorkerSetUp returns the turn of a benchmark's loop by which the set-up that each worker repeats,
// such as a handshake, has ended. It applies to call stacks that also ran with b.N = 1 and do not grow.
func EndOfWorkerSetUp(turns uint64) uint64 { return turns * 3 / 4 }

// The remaining rules are for a program that declares no message, whose number is then estimated.

// fewEvents is the count below which a call stack is not taken to run once per message.
const fewEvents = 10

// MayRunPerMessage reports whether a call stack ran often enough to estimate the number of messages.
func MayRunPerMessage(count float64) bool { return count >= fewEvents }

// RunEquallyOften reports whether two call stacks ran for the same messages. A trace ends in the middle
// of a few, so the larger count may exceed the smaller by 2 % and two events.
func RunEquallyOften(smaller, larger float64) bool { return larger <= 1.02*smaller+2 }

// CarriesMessages reports whether call stacks that ran equally often have enough bytes, beside the group
// that has most, to be working on the messages and not on their headers.
func CarriesMessages(bytes, most float64) bool { return bytes >= 0.3*most }

// IsOccasional reports whether a call stack ran so rarely beside the estimated messages that it is start-up.
func IsOccasional(count, messages float64) bool { return count < min(fewEvents, messages/fewEvents) }

// WholeEvents returns a count per message of a trace of format 1 without its noise. Such a trace begins
// and ends in the middle of a few messages, and sees a few others twice.
func WholeEvents(count, messages float64) float64 {
	const inFlight = 3 // messages
	whole := math.Round(count)
	slack := max(1, whole) * max(0.01, inFlight/messages)
	if math.Abs(count-whole) <= slack {
		return whole
	}
	return math.Round(100*count) / 100
}
