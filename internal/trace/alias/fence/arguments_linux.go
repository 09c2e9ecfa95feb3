package fence

import (
	"reflect"
	"slices"
	"unsafe"
)

// Borrow replaces the argument of a method that must not keep it with a loan. The method defers
// [Return] with the result.
func Borrow(p *[]byte) (start uintptr) {
	if arena == nil || len(*p) == 0 || !isSampled() {
		return 0
	}
	at := callers()
	lock()
	defer unlock()
	if !canLend(*p, len(*p)) {
		return 0
	}
	_, *p = lendCopy(argument, *p, len(*p), &at)
	return spanOf(*p).start
}

// Return ends the loan that [Borrow] has made, if any.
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

// Mark returns the first argument of [Leave], at the start of a function.
func Mark() uint32 { return everWatched.Load() }

// Bytes returns x if its type is defined as a byte slice, and else nil.
func Bytes[T any](x T) []byte {
	if !isBytes(reflect.TypeFor[T]()) {
		return nil
	}
	return *(*[]byte)(unsafe.Pointer(&x))
}

// given has the latest arguments of calls that have returned. A constructor may have kept one, of which
// a method makes a view later. The entries keep their memory from being reused.
var (
	given [16]struct {
		bytes []byte
		at    stack
	}
	everGiven int
)

// Leave marks the views of a function's argument that were made during the call, and remembers the
// argument for later views. A use of such a view shows that a result shares the caller's memory.
func Leave(mark uint32, p []byte) {
	hasViews := mark != everWatched.Load() && isWatched(spanOf(p))
	if !hasViews && (arena == nil || len(p) == 0 || !isSampled()) {
		return
	}
	at := callers()
	lock()
	defer unlock()
	entry := &given[everGiven%len(given)]
	entry.bytes, entry.at = p, at
	everGiven++
	for _, l := range watching(spanOf(p)) {
		if l != nil && l.snapshot != nil && l.serial >= mark {
			l.isShared, l.shared = true, at
			l.protect(closed)
		}
	}
}

// noteGiver records which call was given the origin of a new view, if any. That call may be long past, so
// it only tells whose doing a later change of the origin is, and causes no note of its own.
func (l *loan) noteGiver() {
	for i := max(0, everGiven-len(given)); i < everGiven; i++ {
		if entry := &given[i%len(given)]; spanOf(entry.bytes).overlaps(spanOf(l.origin)) {
			l.shared = entry.at
		}
	}
}
