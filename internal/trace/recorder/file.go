//go:build go1.24

package recorder

import "unsafe"

// growthBytes is the step in which the file grows.
const growthBytes = 32 << 10

var (
	words       []uint64 // the mapped trace file; nil before Start
	usableWords uint64   // number of elements of words that are safe to touch, because the file is that long
	traceFD     uintptr
	appendLock  uint64 // a spin lock; see acquire
	zeros       [growthBytes]byte
	earlyNotes  []string // notes from packages that are initialized before Start
	onlyTotals  bool
)

// OnlyTotals makes the recorder count only totals of the whole process, and skip copies and allocations, which are
// most of the cost of recording. Call it before [Start].
func OnlyTotals() { onlyTotals = true }

// Start begins to record into memory, which must be zeroed and aligned. The first size bytes are usable, and the
// recorder makes more of them usable by writing to the file fd. Events below minBytes are ignored. cpu returns the
// CPU time of the process in nanoseconds, and exit is called when the process exits.
func Start(memory []byte, size int, fd uintptr, minBytes int, cpu func() int64, exit func()) {
	copy(memory, Magic)
	words = unsafe.Slice((*uint64)(unsafe.Pointer(&memory[0])), len(memory)/8)
	usableWords = uint64(size / 8)
	traceFD = fd
	minEventBytes = minBytes
	cpuTime = cpu
	words[HeaderOrder] = 1
	store(&words[HeaderUsed], HeaderWords)
	for _, text := range earlyNotes {
		Note(text)
	}
	earlyNotes = nil
	if !onlyTotals && countAllocations() {
		allocationsCounted = 1
	}
	openWindow(ProcessWindow, "")
	if !onlyTotals && movesAreCounted() {
		words[HeaderCopies] = 1
	}
	resume()
	onExit(exit)
	onExit(updateWindowCPU) // exit hooks run in reverse order, so this one runs first
}

// Used returns how many bytes of the memory hold the trace.
func Used() int { return 8 * int(load(&words[HeaderUsed])) }

// Note adds a line of text to the trace.
func Note(text string) {
	if words == nil {
		earlyNotes = append(earlyNotes, text)
		return
	}
	writeRecord(NoteRecord, nil, text)
}

// writeRecord switches to the system stack, takes the lock and calls appendRecord. A failure increments HeaderLost.
func writeRecord(kind uint64, numbers []uint64, text string) (at uint64) {
	systemstack(func() {
		acquire()
		at = appendRecord(kind, numbers, text, "")
		release()
	})
	if at == 0 {
		add(&words[HeaderLost], 1)
	}
	return at
}

// acquire takes the spin lock for appending. The holder is on the system stack and is never
// preempted, so the wait is short.
func acquire() {
	for !swapIf(&appendLock, 0, 1) {
		yield()
	}
}

func release() { store(&appendLock, 0) }

// appendRecord appends a record with two texts and returns its index, or 0 if there is no room. The caller must hold
// appendLock.
func appendRecord(kind uint64, numbers []uint64, first, second string) uint64 {
	first, second = first[:min(len(first), MaxText)], second[:min(len(second), MaxText)]
	at := words[HeaderUsed]
	textStart := at + 1 + uint64(len(numbers))
	end := textStart + uint64(len(first)+len(second)+7)/8
	if !reserve(end) {
		return 0
	}
	words[at] = kind | uint64(len(numbers))<<NumbersShift | uint64(len(first))<<FirstShift | uint64(len(second))<<SecondShift
	copy(words[at+1:], numbers)
	if end > textStart {
		text := unsafe.Slice((*byte)(unsafe.Pointer(&words[textStart])), len(first)+len(second))
		copy(text, first)
		copy(text[len(first):], second)
	}
	store(&words[HeaderUsed], end) // a reader sees whole records only
	return at
}

// reserve makes words[:end] usable, and reports whether it could. It extends the file by writing zeros. Truncate would
// leave a hole, and on a full disk, touching a hole through the mapping would kill the program.
func reserve(end uint64) bool {
	if end > uint64(len(words)) {
		return false
	}
	for usableWords < end {
		n := writeTo(traceFD, zeros[:])
		if n <= 0 {
			return false
		}
		usableWords += uint64(n) / 8
	}
	return true
}
