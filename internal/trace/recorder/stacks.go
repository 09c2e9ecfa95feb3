//go:build go1.24

package recorder

const (
	maxDepth  = 96      // most frames in a stack, not counting inlined calls
	slotCount = 1 << 18 // size of slots
	maxProbes = 64
)

// slot maps a key to the counter (the index of a CounterRecord) that was last used for it.
type slot struct{ key, counter uint64 }

var (
	slots     [slotCount]slot // hash table of stacks, program counters, and the two stacks of each repeat of work
	slotsUsed uint64          // written under appendLock
)

// Move counts a copy of n bytes by the current goroutine. It runs on the system stack.
func Move(n int) {
	if counter := counterOfStack(CopyLabel, ""); counter != 0 {
		count(counter, 1, n)
	}
}

// Allocate counts a heap allocation of n bytes by the current goroutine. It runs on the system stack.
//
// Allocations have far more call stacks than all other events. When the trace fills up, the recorder stops counting
// allocations in the current window, so that the other events get the remaining room and stay complete.
func Allocate(n int) {
	window := load(&recording)
	if window == 0 || load(&words[window+WindowAllocations]) == 0 {
		return
	}
	if load(&slotsUsed) > slotCount/2 || load(&words[HeaderUsed]) > uint64(len(words))/4*3 {
		store(&words[window+WindowAllocations], 0)
	} else if counter := counterOfStack(AllocLabel, ""); counter != 0 {
		count(counter, 1, n)
	}
}

// counterHere calls counterOfStack on the system stack.
func counterHere(label, variant string) (counter uint64) {
	systemstack(func() { counter = counterOfStack(label, variant) })
	return counter
}

// counterOfStack returns the counter of the goroutine's call stack in the current window, or 0
// if nothing is being recorded or there is no room. The key omits label, because the call stack implies it.
func counterOfStack(label, variant string) uint64 {
	window := load(&recording)
	if window == 0 {
		return 0
	}
	var buffer [maxDepth]uint64
	pcs := buffer[:callStack(&buffer)]
	key := keyOf(pcs, variant)
	if counter := cachedCounter(key, window); counter != 0 {
		return counter
	}
	acquire()
	if slotsUsed > slotCount/8 { // save slots: a recursive descent has a different stack for each path through its tree
		pcs = withoutRecursion(pcs)
		key = keyOf(pcs, variant)
	}
	counter := uint64(0)
	if s := slotFor(key); s != nil {
		stack := uint64(0)
		if s.key == key {
			stack = words[s.counter+CounterStack]
		} else if appendFrames(pcs) {
			stack = appendRecord(StackRecord, pcs, label, variant)
		}
		counter = ensureCounter(key, stack, window, 0)
	}
	release()
	if counter == 0 {
		add(&words[HeaderLost], 1)
	}
	return counter
}

// cachedCounter returns the counter of a key in a window, or 0 if the key has none there yet.
func cachedCounter(key, window uint64) uint64 {
	if s := slotFor(key); s != nil && load(&s.key) == key {
		if counter := load(&s.counter); load(&words[counter+CounterWindow]) == window {
			return counter
		}
	}
	return 0
}

// ensureCounter is like cachedCounter, but creates a missing counter. earlier is the value for CounterEarlier.
// The caller must hold appendLock.
func ensureCounter(key, stack, window, earlier uint64) uint64 {
	if counter := cachedCounter(key, window); counter != 0 {
		return counter
	}
	s := slotFor(key)
	if s == nil || stack == 0 {
		return 0
	}
	now := load(&words[HeaderClock])
	numbers := []uint64{stack, window, earlier, 0, 0, 0, now, now}
	// Reuse the counter of a discarded window: each run of a benchmark repeats its set-up, which may have thousands
	// of stacks.
	if old := s.counter; s.key == key && load(&words[words[old+CounterWindow]+WindowDiscarded]) != 0 {
		for i := CounterEvents; i <= CounterLast; i++ {
			store(&words[old+uint64(i)], numbers[i-1])
		}
		store(&words[old+CounterWindow], window)
		return old
	}
	counter := appendRecord(CounterRecord, numbers, "", "")
	if counter != 0 {
		store(&s.counter, counter)
		s.claim(key)
	}
	return counter
}

// appendFrames appends the frames of program counters that are new to the trace, and reports whether they fit. Names
// are resolved here because the executable may be gone when the trace is read. The caller must hold appendLock.
func appendFrames(pcs []uint64) bool {
	for _, pc := range pcs {
		key := mix(mix(0, ^pc), pc) | 1
		s := slotFor(key)
		if s == nil {
			return false
		}
		if s.key == key {
			continue
		}
		for i := 0; ; i++ {
			function, file, line := frameAt(uintptr(pc), i)
			if function == "" {
				break
			}
			if appendRecord(FrameRecord, []uint64{pc, uint64(line)}, function, file) == 0 {
				return false
			}
			if text := lineOf(file, line); text != "" && appendRecord(TextRecord, []uint64{uint64(line)}, file, text) == 0 {
				return false
			}
		}
		s.claim(key)
	}
	return true
}

// slotFor returns the slot that holds key, or else a free slot for key. It returns nil if the table is too full.
func slotFor(key uint64) *slot {
	for i := range uint64(maxProbes) {
		s := &slots[(key>>32+i)%slotCount]
		if k := load(&s.key); k == key || k == 0 {
			return s
		}
	}
	return nil
}

func (s *slot) claim(key uint64) {
	if s.key == 0 {
		add(&slotsUsed, 1)
		store(&s.key, key)
	}
}

// withoutRecursion keeps only the innermost occurrence of each program counter. It overwrites pcs.
func withoutRecursion(pcs []uint64) []uint64 {
	kept := 0
next:
	for _, pc := range pcs {
		for _, seen := range pcs[:kept] {
			if seen == pc {
				continue next
			}
		}
		pcs[kept] = pc
		kept++
	}
	return pcs[:kept]
}

// keyOf returns the key of a stack in slots. The key is never 0, which marks a free slot.
func keyOf(pcs []uint64, variant string) uint64 {
	key := mix(0, uint64(len(variant)))
	for _, pc := range pcs {
		key = mix(key, pc)
	}
	return key | 1
}

func mix(sum, word uint64) uint64 {
	sum = (sum ^ word) * 0xff51afd7ed558ccd
	return sum ^ sum>>32
}

// count adds events and their bytes to a counter.
func count(counter uint64, events, bytes int) {
	add(&words[counter+CounterEvents], uint64(events))
	add(&words[counter+CounterBytes], uint64(bytes))
	if now := load(&words[HeaderClock]); now != load(&words[counter+CounterLast]) {
		store(&words[counter+CounterLast], now)
	}
}

// addTime adds nanos, the duration of work on the given number of bytes, to a counter. It caps nanos at 8 times the
// usual duration, because a call that took longer has mostly been waiting.
func addTime(counter uint64, bytes int, nanos int64) {
	events := load(&words[counter+CounterEvents])
	totalNanos := float64(load(&words[counter+CounterNanos]))
	if events > 16 && totalNanos > 0 {
		nanosPerByte := totalNanos / float64(max(1, load(&words[counter+CounterBytes])))
		usual := max(totalNanos/float64(events), nanosPerByte*float64(bytes))
		nanos = min(nanos, int64(8*usual))
	}
	add(&words[counter+CounterNanos], uint64(nanos))
}
