//go:build go1.24

package recorder

import "unsafe"

// recentWork is a hash table for finding repeats: events that redo earlier work on the same message. It maps the key
// of some work to the stack that last did it. The low indexBits bits of an entry are the index of the StackRecord, and
// the other bits are those of the key. A collision overwrites the entry, so at worst a repeat is missed.
// [work.isShrinkingTail] keeps lengths in the same table, and [EndUpdate] keeps indexes of counters.
var recentWork [1 << 14]uint64

const indexBits = 23 // enough for the index of any word in a trace of MaxSize bytes

// work is a finished event that may repeat an earlier one.
type work struct {
	counter uint64
	address uint64 // where the input begins
	bytes   int
	nanos   int64
}

// keys returns the two keys of w in recentWork. input is the fingerprint of w's input. An event repeats an earlier one
// if both have the same message and input, and either the same goroutine or the same address. A goroutine that is
// outside of any message is assumed to work on the latest message.
func (w work) keys(input uint64) (goroutineKey, addressKey uint64) {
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
	goroutineKey, addressKey := w.keys(input)
	store(recentEntry(goroutineKey), goroutineKey>>indexBits<<indexBits|stack)
	store(recentEntry(addressKey), addressKey>>indexBits<<indexBits|stack)
}

// countIfRepeat reports whether the work was done before, and counts it as a repeat if so.
func (w work) countIfRepeat(input uint64) bool {
	stack := words[w.counter+CounterStack]
	window := load(&words[w.counter+CounterWindow])
	goroutineKey, addressKey := w.keys(input)
	earlier := recentIndex(goroutineKey)<<1 | 1
	if earlier == 1 {
		earlier = recentIndex(addressKey) << 1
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

// isShrinkingTail reports whether the input is the tail of a large buffer, and the same stack has already processed
// a longer tail of that buffer, as in this loop:
//
//	for len(rest) > 0 {
//		rest = sample.Unmarshal(rest)
//	}
//
// Each call reads only the start of its input, so fingerprints of all of them would take quadratic time.
// The first call is still fingerprinted, so a repeat of the whole loop is found.
func (w work) isShrinkingTail() bool {
	const (
		largeInput = 4 << 10 // bytes; fingerprinting a smaller input costs less than counting the event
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

// recentIndex returns the index of the stack or counter that recentWork has for key, or 0.
func recentIndex(key uint64) uint64 {
	if e := load(recentEntry(key)); e>>indexBits == key>>indexBits {
		return e & (1<<indexBits - 1)
	}
	return 0
}

func addressOf(data []byte) uint64 { return uint64(uintptr(unsafe.Pointer(unsafe.SliceData(data)))) }
