package fence

import "slices"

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

// Leave marks the views of a function's argument that were made during the call. A later use of
// one shows that a result shares the caller's memory.
func Leave(mark uint32, p []byte) {
	if mark == everWatched.Load() || !isWatched(spanOf(p)) {
		return
	}
	at := callers()
	lock()
	defer unlock()
	for _, l := range watching(spanOf(p)) {
		if l != nil && l.snapshot != nil && l.serial >= mark {
			l.isShared, l.shared = true, at
			l.protect(closed)
		}
	}
}
