package recorder

import "unsafe"

// recent remembers which stack last did some work. An entry has a part of the work's key above
// stackBits, and the stack below. Collisions overwrite, which only loses findings. [work.advancesCursor]
// keeps lengths in the same table.
var recent [1 << 14]uint64

const stackBits = 23 // enough for an index into MaxSize

// work is a finished event that may repeat an earlier one.
type work struct {
	counter uint64
	memory  uint64 // address of its input
	bytes   int
	nanos   int64
}

// keys returns what an earlier event must share with this one: message, input, and either
// goroutine or memory. A goroutine outside of any message is taken to work on the latest.
func (w work) keys(input uint64) (sameGoroutine, sameMemory uint64) {
	g := goroutine()
	message := g.message
	if message == 0 {
		message = load(&words[HeaderClock])
	}
	key := mix(input, message)
	return mix(mix(key, g.id), 1), mix(mix(key, w.memory), 2)
}

// remember notes the work, unless it repeats earlier work.
func (w work) remember(input uint64) {
	if w.repeats(input) {
		return
	}
	stack := words[w.counter+CounterStack]
	sameGoroutine, sameMemory := w.keys(input)
	store(entry(sameGoroutine), sameGoroutine>>stackBits<<stackBits|stack)
	store(entry(sameMemory), sameMemory>>stackBits<<stackBits|stack)
}

// repeats reports whether the work was done before, and counts it as a repeat if so.
func (w work) repeats(input uint64) bool {
	stack, window := words[w.counter+CounterStack], load(&words[w.counter+CounterWindow])
	sameGoroutine, sameMemory := w.keys(input)
	earlier := recall(sameGoroutine)<<1 | 1
	if earlier == 1 {
		earlier = recall(sameMemory) << 1
	}
	// Outside of a message, the same stack is more likely at the next of two equal messages.
	if earlier == 0 || earlier>>1 == stack && goroutine().message == 0 {
		return false
	}
	key := mix(mix(0, stack), earlier) | 1
	counter := cached(key, window)
	if counter == 0 {
		systemstack(func() {
			acquire()
			counter = renew(key, stack, window, earlier)
			release()
		})
	}
	if counter != 0 {
		count(counter, 1, w.bytes)
		charge(counter, w.bytes, w.nanos)
	}
	return true
}

// advancesCursor reports whether the input is the rest of a large buffer that the same stack has had more of:
//
//	for len(rest) > 0 {
//		rest = sample.Unmarshal(rest)
//	}
//
// Each call reads only the start of its input, so fingerprints of all of them would take quadratic time.
// The first call still shows a repeat of the loop.
func (w work) advancesCursor() bool {
	const (
		largeInput = 4 << 10 // bytes; a fingerprint of fewer costs less than counting the event
		lengthBits = 40
	)
	if w.bytes < largeInput {
		return false
	}
	length := uint64(w.bytes)
	key := mix(mix(0, words[w.counter+CounterStack]), w.memory+length)
	longest := load(entry(key))
	if longest>>lengthBits == key>>lengthBits && length < longest&(1<<lengthBits-1) {
		return true
	}
	store(entry(key), key>>lengthBits<<lengthBits|length)
	return false
}

func entry(key uint64) *uint64 { return &recent[key%uint64(len(recent))] }

// recall returns the stack that is remembered for a key, or 0.
func recall(key uint64) uint64 {
	if e := load(entry(key)); e>>stackBits == key>>stackBits {
		return e & (1<<stackBits - 1)
	}
	return 0
}

func addressOf(data []byte) uint64 { return uint64(uintptr(unsafe.Pointer(unsafe.SliceData(data)))) }
