package recorder

// Hashes and compressors are fed a piece at a time. Each gets a field of WholeWords words in
// which the pieces add up to one event. The event is counted at the piece that reaches the
// minimum size, so a stream that is never closed is counted too.
const (
	wholeCounter = iota // 0 until the event is counted
	wholeBytes
	wholeBusy    // 1 inside of a method, whose calls of other methods are no pieces
	wholeLargest // size of the largest piece
	wholeMemory  // its address
	wholeNanos
	WholeWords
)

// untimed marks a piece so small that reading the clock would take longer than the work.
const untimed = 1

// BeginPiece starts a method that takes up to n bytes. Pass its result to [EndPiece] or [Finish].
func BeginPiece(whole *[WholeWords]uint64, n int) (start int64) {
	if words == nil || whole[wholeBusy] != 0 {
		return 0
	}
	whole[wholeBusy] = 1
	if n < 64 {
		return untimed
	}
	return clock()
}

// EndPiece adds a piece to the event. The last one also ends it.
func EndPiece(whole *[WholeWords]uint64, start int64, label string, piece []byte, last bool) {
	if start == 0 {
		return
	}
	n, nanos := len(piece), int64(0)
	if start != untimed {
		nanos = clock() - start
	}
	whole[wholeBusy] = 0
	whole[wholeBytes] += uint64(n)
	whole[wholeNanos] += uint64(nanos)
	if uint64(n) > whole[wholeLargest] {
		whole[wholeLargest], whole[wholeMemory] = uint64(n), addressOf(piece)
	}
	switch counter, window := whole[wholeCounter], load(&recording); {
	case n == 0 || window == 0 || whole[wholeBytes] < uint64(minimum):
	case counter != 0 && load(&words[counter+CounterWindow]) == window:
		count(counter, 0, n)
		charge(counter, n, nanos)
	default:
		if counter == 0 { // else the earlier pieces belong to another window
			n = int(min(whole[wholeBytes], uint64(n+minimum-1)))
		}
		if whole[wholeCounter] = countHere(label, "", n); whole[wholeCounter] != 0 {
			charge(whole[wholeCounter], n, nanos)
		}
	}
	if last {
		*whole = [WholeWords]uint64{}
	}
}

// Finish ends the event. digest is the [Key] of a hash's result, and otherwise 0. Equal results
// establish equal input, including keys and states that were restored.
func Finish(whole *[WholeWords]uint64, start int64, digest uint64) {
	if start == 0 {
		return
	}
	if counter := whole[wholeCounter]; counter != 0 && load(&words[counter+CounterWindow]) == load(&recording) {
		e := work{counter: counter, memory: whole[wholeMemory], bytes: int(whole[wholeBytes]), nanos: int64(whole[wholeNanos])}
		if start != untimed {
			nanos := clock() - start
			charge(counter, e.bytes, nanos)
			e.nanos += nanos
		}
		if digest != 0 && load(&phase) != ProcessWindow {
			e.remember(mix(digest, whole[wholeBytes]))
		}
	}
	*whole = [WholeWords]uint64{}
}

// Reset forgets the pieces so far, unless a method resets its own stream between two frames.
func Reset(whole *[WholeWords]uint64) {
	if whole[wholeBusy] == 0 {
		*whole = [WholeWords]uint64{}
	}
}

// EndUpdate is [End] for a function that advances a checksum from one value to another, as
// crc32.Update. A call that goes on from the result of an earlier one is a piece of that event.
func EndUpdate(call [CallWords]int64, label string, piece []byte, key, from, to uint64) {
	if call[callClock] == 0 {
		return
	}
	const running = 3 // keeps these keys apart from those of repeats
	from, to, fresh := mix(mix(0, from), running), mix(mix(0, to), running), from == 0
	counter := recall(from)
	if fresh || counter == 0 || load(&words[counter+CounterWindow]) != load(&recording) {
		counter = End(call, label, 0, len(piece), piece, key)
	} else {
		goroutine().nestings[0].leave(call, 0)
		store(entry(from), 0) // a second use of the value is a seed
		if Wanted(len(piece)) {
			count(counter, 0, len(piece))
			charge(counter, len(piece), clock()-call[callClock])
		}
	}
	if counter != 0 {
		store(entry(to), to>>stackBits<<stackBits|counter)
	}
}
