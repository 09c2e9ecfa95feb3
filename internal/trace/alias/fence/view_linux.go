package fence

import (
	"reflect"
	"unsafe"
)

// Restore puts back the removed copy with a number, and watches what happens to its origin.
// It returns a value that is no string or byte slice as it is.
func Restore[T any](s *Scope, number int, x T) T {
	return replace(x, viewer{removedCopy, number, s})
}

// Reuse does the same for bytes that the base allocated for each use.
func Reuse[T any](s *Scope, number int, x T) T {
	return replace(x, viewer{reusedBuffer, number, s})
}

// String watches a string that was made from a slice with package unsafe.
func String[T any](x T) T { return replace(x, viewer{kind: unsafeString}) }

// A viewer is a call that asks for a view.
type viewer struct {
	kind  kind
	copy  int    // 0 for a string
	scope *Scope // nil for a string
}

func replace[T any](x T, v viewer) T {
	isExcluded := v.copy != 0 && onlyCopy >= 0 && v.copy != onlyCopy
	switch {
	case arena == nil || isExcluded:
	case reflect.TypeFor[T]().Kind() == reflect.String:
		s := (*string)(unsafe.Pointer(&x))
		b := v.view(unsafe.Slice(unsafe.StringData(*s), len(*s)))
		*s = unsafe.String(unsafe.SliceData(b), len(b))
	case isSlice[T]():
		b := (*[]byte)(unsafe.Pointer(&x))
		*b = v.view(*b)
	}
	return x
}

func isSlice[T any]() bool { return isBytes(reflect.TypeFor[T]()) }

func isBytes(t reflect.Type) bool {
	return t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8
}

// view returns a copy of origin, or origin if this call is not watched. The copy's pages are closed
// from the start, so that its first use finds out whether the origin has changed.
func (v viewer) view(origin []byte) []byte {
	if len(origin) == 0 {
		if v.copy != 0 && isSampled() { // with a counter of its own
			lock()
			defer unlock()
			report(reached, &loan{kind: v.kind, copy: v.copy}, &noUse)
		}
		return origin
	}
	withLoan := v.kind == removedCopy && isFirstCopyOfLoan(origin)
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
	l, b := v.lend(origin, &at)
	if v.copy == 0 {
		return b
	}
	if l == nil {
		report(reached, &loan{kind: v.kind, copy: v.copy}, &noUse)
		return b
	}
	report(lent, l, &noUse)
	if isSmallPart(origin) {
		report(part, l, &noUse)
	}
	return b
}

// lend returns no loan, and origin itself, if that cannot be watched.
func (v viewer) lend(origin []byte, at *stack) (*loan, []byte) {
	outer := loanAt(spanOf(origin).start)
	switch {
	case !hasRoom(v.kind, len(origin)):
	case isStable(origin):
		size := cap(origin)
		if !hasRoom(v.kind, size) {
			size = len(origin)
		}
		return v.lendWithOrigin(origin[:len(origin):size], at)
	case outer != nil && v.copy != 0 && outer.canNest(origin):
		defer outer.protect(outer.protection)
		outer.protect(outer.protection | readOnly)
		l, b := v.lendWithOrigin(origin[:len(origin):len(origin)], at)
		l.depth = outer.depth + 1
		l.isInput = outer.isInput
		return l, b
	case outer == nil && v.kind == removedCopy:
		// This is a constant, or memory of C or mmap. The base read it here, but later it may be unmapped.
		l, b := lendCopy(v.kind, origin, len(origin), at)
		v.adopt(l, closed)
		return l, b
	}
	return nil, origin
}

// canNest reports whether a part of l can be the origin of another view, as when a change removes
// several copies along one path.
func (l *loan) canNest(b []byte) bool {
	const maxDepth = 4 // the signal handler follows the chain on a small stack
	l.endIfChanged()
	isWithin := spanOf(b).start+spanOf(b).size <= l.bytes.start+l.bytes.size
	return l.isView() && l.ending == notEnded && l.depth < maxDepth && isWithin
}

// lendWithOrigin makes a view that ends when its origin changes. Its spare capacity starts on a page of
// its own. Two holders that append to the same bytes then conflict only if one reads what it has appended.
func (v viewer) lendWithOrigin(origin []byte, at *stack) (*loan, []byte) {
	length, size := len(origin), cap(origin)
	pages, sparePages := take(length), take(size-length)
	b := unsafe.Slice(&pages[len(pages)-length], size)
	copy(b, origin[:size])

	l := newLoan(v.kind, b[:length], pages, at)
	l.origin, l.snapshot = origin, take(length)[:length]
	copy(l.snapshot, origin)
	l.isInput = isInput(origin)
	v.adopt(l, closed)
	watch(l)
	if size > length {
		spare := newLoan(v.kind, b[length:], sparePages, at)
		spare.origin, spare.isSpare = origin[length:size], true
		spare.isInput = l.isInput
		v.adopt(spare, readOnly)
		watch(spare)
	}
	return l, b[:length]
}

// adopt ties a new view to the call that has asked for it.
func (v viewer) adopt(l *loan, protection uintptr) {
	l.copy, l.goroutine = v.copy, goroutine()
	if v.scope != nil {
		l.previous, v.scope.last = v.scope.last, l
	}
	l.protect(protection)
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
