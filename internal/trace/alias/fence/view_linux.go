package fence

import (
	"reflect"
	"slices"
	"unsafe"
)

// Restore puts back a copy that the change has removed, and watches what happens to its origin.
// It returns a value that is no string or byte slice as it is.
func Restore[T any](x T) T { return view(x, removedCopy) }

// Reuse does the same for bytes that the base allocated for each use.
func Reuse[T any](x T) T { return view(x, reusedBuffer) }

// String does the same for a string that was made from a slice with package unsafe.
func String[T any](x T) T { return view(x, unsafeString) }

func view[T any](x T, k kind) T {
	if arena == nil {
		return x
	}
	switch t := reflect.TypeFor[T](); {
	case t.Kind() == reflect.String:
		s := (*string)(unsafe.Pointer(&x))
		b := lendView(unsafe.Slice(unsafe.StringData(*s), len(*s)), k)
		*s = unsafe.String(unsafe.SliceData(b), len(b))
	case isBytes(t):
		b := (*[]byte)(unsafe.Pointer(&x))
		*b = lendView(*b, k)
	}
	return x
}

func isBytes(t reflect.Type) bool {
	return t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8
}

// lendView returns a copy of origin. Its pages are closed from the start, so that its first use
// finds out whether the origin has changed.
//
// The spare capacity starts on a page of its own. Two holders that append to the same bytes then
// conflict only if one reads what it has appended.
func lendView(origin []byte, k kind) []byte {
	if len(origin) == 0 {
		return origin
	}
	withLoan := k == removedCopy && isFirstCopyOfLoan(origin)
	if !isSampled() && !withLoan {
		return origin
	}
	at := callers()
	lock()
	defer unlock()
	for _, earlier := range watching(spanOf(origin)) {
		if earlier != nil {
			earlier.endIfChanged()
		}
	}
	if outer := loanAt(spanOf(origin).start); outer != nil && outer.isView() {
		report("lent", &loan{kind: k, made: at}, nil) // the outer view watches these bytes
		return origin
	}
	length, size := len(origin), cap(origin)
	if !canLend(origin, size) {
		return origin
	}
	pages, sparePages := take(length), take(size-length)
	start := len(pages) - length
	b := unsafe.Slice(&pages[start], size)
	copy(b, origin[:size])

	l := newLoan(k, b[:length], pages, &at)
	l.origin, l.snapshot = origin, take(length)[:length]
	copy(l.snapshot, origin)
	l.isBlank = !slices.ContainsFunc(origin, func(c byte) bool { return c != 0 })
	l.noteGiver()
	l.protect(closed)
	watch(l)
	if size > length {
		spare := newLoan(k, b[length:], sparePages, &at)
		spare.origin, spare.isSpare = origin[length:size], true
		spare.protect(readOnly)
		watch(spare)
	}
	if isSmallPart(origin) {
		report("part", l, nil)
	}
	return b[:length]
}

// isFirstCopyOfLoan reports whether origin lies in a loan from which no copy has been restored yet. That copy
// is sampled with its loan. Otherwise a fault would show through the loan too, as a second finding at the pool
// or reader, and accepting that would hide all their later faults.
func isFirstCopyOfLoan(origin []byte) bool {
	if !inArena(spanOf(origin).start) {
		return false
	}
	lock()
	defer unlock()
	l := loanAt(spanOf(origin).start)
	if l == nil || l.wasCopied {
		return false
	}
	l.wasCopied = true
	return true
}

// isSmallPart reports whether b would keep a much larger object alive.
func isSmallPart(b []byte) bool {
	const factor, least = 8, 4096
	size, _ := objectSize(unsafe.Pointer(unsafe.SliceData(b)))
	return size >= least && size >= factor*uintptr(len(b))
}

// endIfChanged ends a view whose origin no longer has its first content.
func (l *loan) endIfChanged() {
	if l.snapshot == nil || l.ending != notEnded {
		return
	}
	if outer := loanAt(spanOf(l.origin).start); outer != nil && outer.ending != notEnded {
		l.end(outer.ending, &outer.ended) // it was no longer watched
	} else if !l.isBlank && string(l.origin) != string(l.snapshot) {
		l.end(changed, &noLoan.ended)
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

// overwrite ends the loans whose origin is about to get, or has got, other content.
func overwrite(start, size uintptr) {
	target := span{start, size}
	if !isWatched(target) {
		return
	}
	at := callers()
	lock()
	defer unlock()
	for _, l := range watching(target) {
		if l != nil && !l.isBlank && l.holds(target) {
			l.end(overwritten, &at)
		}
	}
}
