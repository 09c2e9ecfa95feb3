package recorder

// The hand-written methods that an event calls are taken for its nested messages, and do not count. A decode
// that repeats one of its siblings is no further part of the message, and counts:
//
//	func (e *Envelope) UnmarshalWire(b []byte) {
//		e.checked.UnmarshalWire(b[20:])
//		e.stored.UnmarshalWire(b[20:])
//	}
//
// The two calls must have different call stacks, because a loop over a list may pass equal items through one
// buffer. A method with further parameters may read another part each time, and equal fields have equal
// encodings, so only a decode with the flag MayRepeat is examined.

// siblings has a goroutine's latest calls of hand-written methods inside of other events. Unlike the table
// recent, it never loses one by chance, so it can decide a count.
type siblings struct {
	calls [8]struct{ input, stack uint64 }
	next  int
}

// repeats notes a call, and reports whether an earlier one had the same input and another call stack.
func (s *siblings) repeats(input uint64) (isRepeat bool) {
	stack := keyHere()
	for i := range s.calls {
		if s.calls[i].input == input && s.calls[i].stack != stack {
			isRepeat = true
		}
	}
	s.calls[s.next].input = input
	s.calls[s.next].stack = stack
	s.next = (s.next + 1) % len(s.calls)
	return isRepeat
}

// siblingInput identifies a decode inside of the event parent. Equal parts of a message differ in their address.
func siblingInput(parent int64, label string, data []byte) uint64 {
	place := mix(mix(0, uint64(parent)), addressOf(data))
	return fingerprint(Key(place, label), data)
}
