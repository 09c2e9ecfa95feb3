package fence

import (
	"slices"
	"unsafe"
)

// This file ends views when something happens to their origin.

// endIfChanged ends a view whose origin no longer has its first content.
func (l *loan) endIfChanged() {
	if l.snapshot == nil || l.ending != notEnded {
		return
	}
	if outer := loanAt(spanOf(l.origin).start); outer != nil {
		outer.endIfChanged()
		if outer.ending != notEnded {
			l.end(outer.ending, &outer.ended) // it was no longer watched
		}
		if outer.protection == closed {
			return
		}
	}
	if string(l.origin) != string(l.snapshot) {
		l.end(changed, &noLoan.ended)
	}
}

// noteRelease gives a view that was overwritten the ending of its origin, if that has been released since.
// A test may need the overwrite, but that is no excuse for a use after the release.
func (l *loan) noteRelease() {
	if l.ending == notEnded || l.ending.isRelease() {
		return
	}
	origin := spanOf(l.origin)
	for outer := loanAt(origin.start); outer != nil; outer = loanAt(spanOf(outer.origin).start) {
		if outer.ending.isRelease() {
			l.ending, l.ended = outer.ending, outer.ended
			return
		}
		origin = spanOf(outer.origin)
	}
	for i := range idle {
		if origin.overlaps(idle[i].span()) {
			l.ending, l.ended = putBack, idle[i].put
		}
	}
}

// writtenOrigin returns the byte that the first write through a view would have changed.
func (l *loan) writtenOrigin() span {
	return span{spanOf(l.origin).start + l.firstWrite - l.bytes.start, 1}
}

// holds reports whether a view depends on the content of s. Spare capacity matters only
// once something has been appended.
func (l *loan) holds(s span) bool {
	return !l.isSpare || l.firstWrite != 0 && s.overlaps(l.writtenOrigin())
}

// endOtherHolders ends the views that would have seen the first write through l.
func (l *loan) endOtherHolders(at *stack) {
	target := l.writtenOrigin()
	for _, other := range watching(target) {
		if other != nil && other != l && other.isView() && other.holds(target) {
			other.end(written, at)
		}
	}
}

// reading watches the views of a range again, because the owner of the buffer has moved on.
func reading(start, size uintptr) {
	target := span{start, size}
	if !isWatched(target) {
		return
	}
	lock()
	defer unlock()
	for _, l := range watching(target) {
		if l != nil && l.copy != 0 && !l.isSpare {
			l.watchAgain()
		}
	}
}

// overwrite ends the loans whose origin has been stored to. The content may be the same as before,
// as it is in a benchmark that repeats one message.
func overwrite(start, size uintptr) {
	target := span{start, size}
	if !isWatched(target) {
		return
	}
	at := callers()
	lock()
	defer unlock()
	endHolders(target, &at)
}

func endHolders(target span, at *stack) {
	for _, l := range watching(target) {
		if l != nil && l.holds(target) {
			l.end(overwritten, at)
		}
	}
}

// inlinedReaders have no hook of their own, because that would change what their callers allocate.
var inlinedReaders = []string{
	"bytes.(*Buffer).Read",
	"bytes.(*Reader).Read", "bytes.(*Reader).ReadAt",
	"strings.(*Reader).Read", "strings.(*Reader).ReadAt",
}

// moved does what overwrite does for the copy in one of the inlinedReaders. Like the signal handler, it cannot be
// preempted, and must not allocate. It may be called with the lock held, but not for a reader.
func moved(start, size, caller uintptr) {
	target := span{start, size}
	if !isWatched(target) {
		return
	}
	if function, _, _ := frameAt(caller); !slices.Contains(inlinedReaders, function) {
		return
	}
	at := mover()
	acquire()
	endHolders(target, &at)
	locked.Store(false)
}

// Copied returns n, the result of a call of copy with the destination dst.
func Copied[T any](n int, dst T) int {
	if everWatched.Load() != 0 && isSlice[T]() {
		overwrite(spanOf(*(*[]byte)(unsafe.Pointer(&dst))).start, uintptr(n))
	}
	return n
}

// Appended returns the result of a call of append with the first argument old.
func Appended[T any](result, old T) T {
	if everWatched.Load() != 0 && isSlice[T]() {
		b, before := *(*[]byte)(unsafe.Pointer(&result)), *(*[]byte)(unsafe.Pointer(&old))
		added := spanOf(b[min(len(before), len(b)):])
		overwrite(added.start, added.size)
	}
	return result
}
