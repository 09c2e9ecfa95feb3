package fence

import (
	"reflect"
	"slices"
	"unsafe"
)

// A home is where a pooled buffer was found. The same bytes in another pool or field are only
// that object's input.
type home struct{ pool, offset uintptr }

// get moves the buffers of a pooled object into loans.
func get(pool uintptr, x any) any {
	layout := layoutOf(reflect.TypeOf(x))
	if len(layout.fields) == 0 {
		return x
	}
	o, ok := layout.open(x)
	if !ok {
		return x
	}
	for _, f := range o.fields {
		leavePool(spanOf(o.buffer(f)))
	}
	if !isSampled() {
		return x
	}
	at := callers()
	lendFields(pool, &o, &at)
	return o.value()
}

func lendFields(pool uintptr, o *object, at *stack) {
	lock()
	defer unlock()
	for _, f := range o.fields {
		b := o.slice(f)
		size := cap(*b)
		if f.isBuffer {
			size = max(size, smallestPage) // or its first use would grow into the heap
		}
		if inArena(spanOf(*b).start) || o.isEntangled(f) || !canLend(pooled, *b, size) {
			continue
		}
		// The pages stay writable, because the kernel may fill them in a system call that no hook sees.
		l, lent := lendCopy(pooled, o.buffer(f), size, at)
		l.origin, l.home, l.isOwned = o.buffer(f), home{pool, f.offset}, f.isOwned
		*b = lent[:len(*b)]
	}
}

// put ends the loans of an object's buffers, and the views of them. If there was a loan, the pool
// drops the object, as a pool may at any time, so no later owner can have a right to those pages.
func put(pool uintptr, x any) (drop bool) {
	layout := layoutOf(reflect.TypeOf(x))
	if len(layout.fields) == 0 {
		return false
	}
	o, ok := layout.open(x)
	if !ok {
		return false
	}
	for _, f := range o.fields {
		buffer := spanOf(o.buffer(f))
		if buffer.size > 0 && f.isOwned && !inArena(buffer.start) {
			enterPool(o.buffer(f))
		}
		if buffer.size > 0 && (inArena(buffer.start) || f.isOwned && isWatched(buffer)) {
			drop = release(buffer, home{pool, f.offset}, f.isOwned) || drop
		}
	}
	return drop
}

// release reports whether it has ended the loan of the buffer itself.
func release(buffer span, h home, isOwned bool) bool {
	at := callers()
	lock()
	defer unlock()
	l := loanAt(buffer.start)
	isWhole := l != nil && l.kind == pooled && l.home == h && l.bytes.start == buffer.start // else it has been split
	if isWhole && l.ending == notEnded && !l.mayBeConstant() {
		l.end(putBack, &at)
		return true
	}
	if l != nil && l.copy != 0 && isOwned && l.bytes.start == buffer.start {
		l.end(putBack, &at) // without the check, its origin would go to the pool
	}
	if l == nil && isOwned {
		for _, view := range watching(buffer) {
			if view != nil && view.isView() {
				view.end(putBack, &at)
			}
		}
	}
	return l != nil && l.ending != notEnded
}

// mayBeConstant reports whether a slice of a pooled struct has content that nobody has changed since Get.
func (l *loan) mayBeConstant() bool {
	if l.isOwned || !slices.ContainsFunc(l.origin, func(c byte) bool { return c != 0 }) {
		return false
	}
	return string(l.content()) == string(l.origin)
}

// An object is a pooled value, with its byte slices at hand.
type object struct {
	*layout
	base  unsafe.Pointer // of its fields, or nil
	whole []byte         // the one field of a slice or an array
}

func (o *object) slice(f field) *[]byte {
	if o.base == nil {
		return &o.whole
	}
	return (*[]byte)(unsafe.Add(o.base, f.offset))
}

// buffer returns a slice with all its capacity.
func (o *object) buffer(f field) []byte {
	b := *o.slice(f)
	return b[:cap(b)]
}

// isEntangled reports whether a slice points into the object or into another of its slices.
// Moving it would separate them.
func (o *object) isEntangled(f field) bool {
	whole := spanOf(o.buffer(f))
	for _, other := range o.fields {
		if other != f && whole.overlaps(spanOf(o.buffer(other))) {
			return true
		}
	}
	return whole.overlaps(span{uintptr(o.base), o.size})
}
