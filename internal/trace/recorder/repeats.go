package recorder

import "unsafe"

// recentWork remembers which stack last did some work. An entry has the high bits of the work's key above
// stackBits, and the stack's index below. Collisions overwrite, which only loses findings. [work.advancesCursor]
// keeps lengths in the same table, and [EndUpdate] keeps counters.
var recentWork [1 << 14]uint64

const stackBits = 23 // enough for an index into MaxSize

// work is a finished event that may repeat an earlier one.
type work struct {
	counter uint64
	address uint64 // where the input begins
	bytes   int
	nanos   int64
}

// keys returns the keys under which recentWork has an earlier event that w repeats. Both must share the message, the
// input, and either the goroutine or the address. A goroutine outside of any message is taken to work on the latest.
func (w work) keys(input uint64) (sameGoroutine, sameMemory uint64) {
	g := goroutine()
	message := g.message
	if message == 0 {
		message = load(&words[HeaderClock])
	}
	key := mix(input, message)
	return mix(mix(key, g.id), 1), mix(mix(key, w.address), 2)
}

// remember enters w into recentWork. If w repeats earlier work, it is counted as a repeat instead.
func (w work) remember(input uint64) {
	if w.countIfRepeat(input) {
		return
	}
	stack := words[w.counter+CounterStack]
	sameGoroutine, sameMemory := w.keys(input)
	store(recentEntry(sameGoroutine), sameGoroutine>>stackBits<<stackBits|stack)
	store(recentEntry(sameMemory), sameMemory>>stackBits<<stackBits|stack)
}

// countIfRepeat reports whether the work was done before, and counts it as a repeat if so.
func (w work) countIfRepeat(input uint64) bool {
	stack, window := words[w.counter+CounterStack], load(&words[w.counter+CounterWindow])
	sameGoroutine, sameMemory := w.keys(input)
	earlier := recall(sameGoroutine)<<1 | 1
	if earlier == 1 {
		earlier = recall(sameMemory) << 1
	}
	// Outside of a message, equal work at the same stack is more likely a second, equal message than a repeat.
	if earlier == 0 || earlier>>1 == stack && goroutine().message == 0 {
		return false
	}
	key := mix(mix(0, stack), earlier) | 1
	counter := cachedCounter(key, window)
	if counter == 0 {
		systemstack(func() {
			acquire()
			counter = ensureCounter(key, stack, window, earlier)
			release()
		})
	}
	if counter != 0 {
		count(counter, 1, w.bytes)
		addTime(counter, w.bytes, w.nanos)
	}
	return true
}

// advancesCursor reports whether the input is the tail of a large buffer of which the same stack has already had a
// longer tail:
//
//	for len(rest) > 0 {
//		rest = sample.Unmarshal(rest)
//	}
//
// Each call reads only the start of its input, so fingerprints of all of them would take quadratic time.
// The first call is still fingerprinted, so a repeat of the whole loop is found.
func (w work) advancesCursor() bool {
	const (
		largeInput = 4 << 10 // bytes; a fingerprint of fewer costs less than counting the event
		lengthBits = 40
	)
	if w.bytes < largeInput {
		return false
	}
	length := uint64(w.bytes)
	key := mix(mix(0, words[w.counter+CounterStack]), w.address+length)
	longest := load(recentEntry(key))
	if longest>>lengthBits == key>>lengthBits && length < longest&(1<<lengthBits-1) {
		return true
	}
	store(recentEntry(key), key>>lengthBits<<lengthBits|length)
	return false
}

func recentEntry(key uint64) *uint64 { return &recentWork[key%uint64(len(recentWork))] }

// recall returns the stack or counter that recentWork has for key, or 0.
func recall(key uint64) uint64 {
	if e := load(recentEntry(key)); e>>stackBits == key>>stackBits {
		return e & (1<<stackBits - 1)
	}
	return 0
}

func addressOf(data []byte) uint64 { return uint64(uintptr(unsafe.Pointer(unsafe.SliceData(data)))) }
