package rule

import "math"

// FewMessages is the number of messages in a traced run below which start-up work cannot be told from work on
// every tenth message.
const FewMessages = 20

// Recurs reports whether count, a call stack's events per message, is too high to be a leftover of set-up.
func Recurs(count float64) bool { return count > countTolerance }

// DoesNotGrow reports whether the work of a call stack is set-up or clean-up inside a benchmark's
// timer. total is its work in a run of n iterations, and probe its work in the run with b.N = 1, which
// go test always begins with.
//
// Set-up may vary a little. A stream that is never closed is one event in any run, but its bytes grow.
func DoesNotGrow(probe, total Amount, n float64) bool {
	const minByteGrowth = 4
	sameCount := total.Count <= probe.Count+math.Floor(n/FewMessages)
	sameBytes := total.Bytes <= max(minByteGrowth, n/FewMessages)*probe.Bytes
	return sameCount && sameBytes
}

// Grows reports whether the work of a call stack clearly grows with b.N, so that it is never start-up,
// however early it ends: a worker may handle all messages while the loop waits for the first. The
// arguments are as for [DoesNotGrow].
func Grows(probe, total Amount, n float64) bool {
	const minShare = 0.25 // share of the work that growth in proportion to n would give
	return probe.Count > 0 && (total.Count > minShare*n*probe.Count || total.Bytes > minShare*n*probe.Bytes)
}

// WarmUpEvents returns how many events of a call stack are a warm-up through the same stack. That is the
// intercept of the line through the stack's counts in both runs. An intercept that is small compared with n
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

// EndOfWorkerSetUp returns the iteration, of a benchmark loop with turns iterations, by which the set-up that each
// worker repeats has ended, such as a handshake. It applies to call stacks that also ran with b.N = 1 and do not grow.
func EndOfWorkerSetUp(turns uint64) uint64 { return turns * 3 / 4 }

// The remaining rules are for a program that does not declare what a message is. Its number of messages is estimated.

// minRecurringEvents is the count below which a call stack is not taken to run once per message.
const minRecurringEvents = 10

// MayRunPerMessage reports whether a call stack ran often enough to estimate the number of messages.
func MayRunPerMessage(count float64) bool { return count >= minRecurringEvents }

// RunEquallyOften reports whether two call stacks ran for the same messages. A trace ends in the middle
// of a few, so the larger count may exceed the smaller by 2 % and two events.
func RunEquallyOften(smaller, larger float64) bool { return larger <= 1.02*smaller+2 }

// CarriesMessages reports whether a group of call stacks that ran equally often works on the messages, and not on
// their headers. bytes is what the group handled, and most is what the group with the most bytes handled.
func CarriesMessages(bytes, most float64) bool { return bytes >= 0.3*most }

// IsOccasional reports whether a call stack ran so rarely, compared with the estimated messages, that it is start-up.
func IsOccasional(count, messages float64) bool {
	return count < min(minRecurringEvents, messages/minRecurringEvents)
}

// WholeEvents rounds a count per message from a trace of format 1 to remove its noise. Such a trace begins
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
