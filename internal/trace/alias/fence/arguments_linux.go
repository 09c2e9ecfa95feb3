package fence

import (
	"slices"
	"unsafe"
)

// Borrow is [BorrowAlways] for an unchanged method, whose loans can be turned off. A loan has no spare
// capacity, and a working program may depend on that of the argument.
func Borrow(p *[]byte) (start uintptr) {
	if sparesUnchanged {
		return 0
	}
	return BorrowAlways(p)
}

// BorrowAlways replaces the argument of a method that must not keep it with a loan. The method defers
// [Return] with the result.
func BorrowAlways(p *[]byte) (start uintptr) {
	if arena == nil || len(*p) == 0 || !isSampled() {
		return 0
	}
	at := callers()
	lock()
	defer unlock()
	if !canLend(argument, *p, len(*p)) {
		return 0
	}
	_, *p = lendCopy(argument, *p, len(*p), &at)
	return spanOf(*p).start
}

// Return ends the loan that [BorrowAlways] has made, if any.
func Return(start uintptr) {
	if start == 0 {
		return
	}
	lock()
	defer unlock()
	l := loanAt(start)
	l.end(returned, &l.made)
}

// Detach returns bytes that no loan covers. A test's Write calls it, because a writer in a test
// that keeps its argument is no fault of the change.
func Detach(p []byte) []byte {
	if inArena(spanOf(p).start) {
		return slices.Clone(p)
	}
	return p
}

// inputs has the latest slices that tests have passed to the code. A constructor may have kept one,
// of which a method makes a view later. The entries keep their memory from being reused.
var (
	inputs     [16][]byte
	everInputs int
)

// Input remembers an argument if it is a byte slice and the caller is a test. A test that changes its
// own input and then looks at a result is testing a deliberate alias.
func Input[T any](x T) {
	if arena == nil || !isSlice[T]() {
		return
	}
	b := *(*[]byte)(hide(unsafe.Pointer(&x)))
	if len(b) == 0 || !isCalledByTest() {
		return
	}
	// Bytes on a stack must not be stored, and get no view.
	if !inArena(spanOf(b).start) && !isGoMemory(unsafe.Pointer(&b[0])) {
		return
	}
	lock()
	defer unlock()
	if !slices.ContainsFunc(inputs[:], func(known []byte) bool { return spanOf(known) == spanOf(b) }) {
		inputs[everInputs%len(inputs)] = b
		everInputs++
	}
}

func isInput(b []byte) bool {
	return slices.ContainsFunc(inputs[:], func(input []byte) bool { return spanOf(input).overlaps(spanOf(b)) })
}

// hide keeps what p points to from escaping to the heap, which would fail tests that count allocations.
func hide(p unsafe.Pointer) unsafe.Pointer {
	address := uintptr(p)
	return *(*unsafe.Pointer)(unsafe.Pointer(&address))
}
