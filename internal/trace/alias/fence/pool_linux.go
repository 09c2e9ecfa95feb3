package fence

import (
	"reflect"
	"unsafe"
)

// A home is where a pooled buffer was found. The same bytes in another pool or field are only
// that object's input.
type home struct{ pool, offset uintptr }

// get moves the buffers of a pooled object into loans.
func get(pool uintptr, x any) any {
	layout := layoutOf(reflect.TypeOf(x))
	if len(layout.fields) == 0 || !isSampled() {
		return x
	}
	o, ok := layout.open(x)
	if !ok {
		return x
	}
	at := callers()
	lendFields(pool, o, &at)
	return o.value()
}

func lendFields(pool uintptr, o object, at *stack) {
	lock()
	defer unlock()
	for _, f := range o.fields {
		b := o.slice(f)
		size := cap(*b)
		if f.isBuffer {
			size = max(size, smallestPage) // or its first use would grow into the heap
		}
		if inArena(spanOf(*b).start) || o.isEntangled(f) || !canLend(*b, size) {
			continue
		}
		l, lent := lendCopy(pooled, (*b)[:cap(*b)], size, at)
		l.home = home{pool, f.offset}
		l.protect(readOnly)
		*b = lent[:len(*b)]
	}
}

// put ends the loans of an object's buffers, and the views of them. If there was a loan, the pool
// drops the object, as a pool may at any time, so no later owner can have a right to those pages.
func put(pool uintptr, x any) (drop bool) {
	if count.Load() == 0 {
		return false
	}
	layout := layoutOf(reflect.TypeOf(x))
	if len(layout.fields) == 0 {
		return false
	}
	o, ok := layout.open(x)
	if !ok {
		return false
	}
	for _, f := range o.fields {
		b := *o.slice(f)
		buffer := spanOf(b[:cap(b)])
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
	// A slice that was never written may be a constant, and one that starts later has been split.
	if l != nil && l.kind == pooled && l.home == h && l.firstWrite != 0 && l.bytes.start == buffer.start {
		l.end(putBack, &at)
		return true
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

// An object is a pooled value, with its byte slices at hand.
type object struct {
	*layout
	base unsafe.Pointer
}

func (o object) slice(f field) *[]byte { return (*[]byte)(unsafe.Add(o.base, f.offset)) }

// isEntangled reports whether a slice points into the object or into another of its slices.
// Moving it would separate them.
func (o object) isEntangled(f field) bool {
	whole := func(f field) span {
		b := *o.slice(f)
		return spanOf(b[:cap(b)])
	}
	for _, other := range o.fields {
		if other != f && whole(f).overlaps(whole(other)) {
			return true
		}
	}
	return whole(f).overlaps(span{uintptr(o.base), o.size})
}
