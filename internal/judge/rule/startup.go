package rule

import "math"

// FewMessages is the minimum number of messages for a reliable trace. In a shorter run, start-up work cannot be
// distinguished from work that is done for every tenth message.
const FewMessages = 20

// Recurs reports whether count, a call stack's events per message, is too high to be one-time set-up work.
func Recurs(count float64) bool { return count > countTolerance }

// DoesNotGrow reports whether the work of a call stack is independent of b.N, and so is set-up or clean-up inside the
// benchmark's timer. total is the stack's work in a run of n iterations. probe is its work in the run with b.N = 1,
// which go test always begins with.
//
// A little growth is tolerated, because set-up may vary. The bytes are checked as well as the count, because a stream
// that stays open is a single event however many messages pass through it.
func DoesNotGrow(probe, total Amount, n float64) bool {
	const minToleratedByteGrowth = 4
	countIsFlat := total.Count <= probe.Count+math.Floor(n/FewMessages)
	bytesAreFlat := total.Bytes <= max(minToleratedByteGrowth, n/FewMessages)*probe.Bytes
	return countIsFlat && bytesAreFlat
}

// Grows reports whether the work of a call stack clearly grows with b.N. Such work is not start-up work even if it ends
// early in the run: a worker may handle all messages while the benchmark loop is still waiting for the first result.
// The arguments are as for [DoesNotGrow].
func Grows(probe, total Amount, n float64) bool {
	const minShare = 0.25 // share of the work that growth in proportion to n would give
	return probe.Count > 0 && (total.Count > minShare*n*probe.Count || total.Bytes > minShare*n*probe.Bytes)
}

// WarmUpEvents returns how many events of a call stack belong to a warm-up that runs the same code as the iterations.
// It solves count = constant + perIteration*b.N for the two runs, and returns constant. If constant is small compared
// with n, it is noise and the result is 0. The arguments are as for [DoesNotGrow].
func WarmUpEvents(probe, total Amount, n float64) float64 {
	perIteration := (total.Count - probe.Count) / (n - 1)
	constant := math.Round(probe.Count - perIteration)
	if constant > max(1, n/FewMessages) && constant < total.Count {
		return constant
	}
	return 0
}

// EndOfStartUp returns how many of a run's messages make up its start-up phase. A call stack that stops running within
// that phase is taken for lazy initialization, connecting or filling a cache, and not for work on messages.
func EndOfStartUp(messages int) int { return max(1, messages/4) }

// EndOfWorkerSetUp returns the iteration of a benchmark loop by which all workers are assumed to have done their
// set-up, such as a handshake. A call stack that stops earlier counts as set-up if it also ran with b.N = 1 and its
// work does not grow with b.N.
func EndOfWorkerSetUp(iterations uint64) uint64 { return iterations * 3 / 4 }

// The remaining rules are for a program that does not declare what a message is. Its number of messages is estimated.

// minRecurringEvents is the count below which a call stack is not taken to run once per message.
const minRecurringEvents = 10

// MayRunPerMessage reports whether a call stack ran often enough to estimate the number of messages.
func MayRunPerMessage(count float64) bool { return count >= minRecurringEvents }

// RunEquallyOften reports whether the counts of two call stacks are close enough for both to have run for the same
// messages. A trace ends while a few messages are in flight, so larger may exceed smaller by 2 % plus two events.
func RunEquallyOften(smaller, larger float64) bool { return larger <= 1.02*smaller+2 }

// CarriesMessages reports whether a group of call stacks that ran equally often works on whole messages, and not only
// on their headers. bytes is what the group handled, and maxBytes is the highest such value of any group.
func CarriesMessages(bytes, maxBytes float64) bool { return bytes >= 0.3*maxBytes }

// IsOccasional reports whether a call stack ran so rarely, compared with the estimated messages, that it is start-up.
func IsOccasional(count, messages float64) bool {
	return count < min(minRecurringEvents, messages/minRecurringEvents)
}

// WholeEvents rounds a count per message from a trace of format 1, the oldest, to remove its noise. Such a trace begins
// and ends while a few messages are in flight, and counts a few other messages twice.
func WholeEvents(count, messages float64) float64 {
	const inFlight = 3 // messages
	whole := math.Round(count)
	slack := max(1, whole) * max(0.01, inFlight/messages)
	if math.Abs(count-whole) <= slack {
		return whole
	}
	return math.Round(100*count) / 100
}
