package recorder

import "unsafe"

// Flags of an event.
const (
	Decode   = 1 << iota // repeats any decode of the same bytes, whatever the function
	Encode               // repeats any encode or decode of the same bytes
	Wrapper              // hand-written, and may delegate to another decoder or encoder
	AnySize              // is counted below the minimum size too
	NoRepeat             // its input is not known whole
)

// local is what the recorder knows about one goroutine.
type local struct {
	id      uint64
	message uint64 // the clock when its message began; 0 outside of one
	metered int64

	// By the flags Decode and Encode:
	depth   [Encode + 1]uint32 // events in progress
	covered [Encode + 1]int64  // bytes of finished events
}

// Wanted reports whether an event of n bytes is large enough.
func Wanted(n int) bool { return n >= minimum }

// Begin starts an event. Pass its result to [End].
func Begin(flags int) (call [2]int64) {
	if words == nil {
		return call
	}
	g, kind := goroutine(), flags&(Decode|Encode)
	g.depth[kind]++
	return [2]int64{clock(), g.covered[kind]}
}

// End counts an event of n bytes at the current call stack. data is those bytes, or nil where
// they are not in one piece. key identifies all other input, see [Key]. It returns the
// event's counter, or 0.
func End(call [2]int64, label string, flags, n int, data []byte, key uint64) (counter uint64) {
	if call[0] == 0 {
		return 0
	}
	g, kind := goroutine(), flags&(Decode|Encode)
	g.depth[kind]--
	if n < minimum && (flags&AnySize == 0 || n <= 0) {
		return 0
	}
	nanos := clock() - call[0]
	if flags&Wrapper == 0 {
		g.covered[kind] += int64(n)
	} else if 2*(g.covered[kind]-call[1]) >= int64(n) {
		return 0 // what it called has been counted
	}
	if counter = countHere(label, n); counter == 0 {
		return 0
	}
	charge(counter, n, nanos)
	if len(data) == 0 || flags&NoRepeat != 0 || load(&phase) == ProcessWindow {
		return counter
	}
	content := fingerprint(key, data)
	e := work{counter: counter, memory: addressOf(data), bytes: n, nanos: nanos}
	// Depth keeps the calls inside of a codec apart from the calls of the codec.
	decoded, encoded := mix(content, uint64(g.depth[Decode])<<8|Decode), mix(content, uint64(g.depth[Encode])<<8|Encode)
	switch {
	case kind == Decode:
		e.remember(decoded)
	case kind != Encode:
		e.remember(Key(content, label))
	case !e.repeats(decoded):
		e.remember(encoded)
	}
	return counter
}

// countHere counts an event other than a copy, and returns its counter or 0.
func countHere(label string, bytes int) uint64 {
	if load(&phase) == ProcessWindow {
		add(&words[HeaderClock], 1)
	}
	counter := counterHere(label)
	if counter != 0 {
		count(counter, 1, bytes)
	}
	return counter
}

// Key adds a value to a fingerprint: the content of a string or a byte slice, and otherwise
// the value's own memory, so that a pointer stands for its address.
func Key(key uint64, value any) uint64 { return fingerprintValue(key, value) | 1 }

// Meter adds n to the bytes that the goroutine has streamed through a codec.
func Meter(n int) { goroutine().metered += int64(n) }

// Metered returns the sum of the goroutine's calls of [Meter].
func Metered() int64 { return goroutine().metered }

// Unread returns what a reader or buffer of package bytes still holds, a byte slice as it is,
// and nil for any other stream, whose methods might change it.
func Unread(stream any) []byte {
	switch s := stream.(type) {
	case []byte:
		return s
	case interface{ Len() int }:
		if name := typeName(stream); name == "*bytes.Reader" || name == "*bytes.Buffer" {
			if pointer := (*[2]unsafe.Pointer)(unsafe.Pointer(&stream))[1]; pointer != nil {
				data := *(*[]byte)(pointer) // the first field of both
				return data[len(data)-s.Len():]
			}
		}
	}
	return nil
}
