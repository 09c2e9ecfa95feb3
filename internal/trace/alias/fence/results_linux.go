package fence

import (
	"reflect"
	"sync/atomic"
	"unsafe"
)

// Result counts the return of a result as a use of the bytes in it, because any caller may read
// them. A function defers it first, so that it runs after a deferred Put.
func Result[T any](p *T) { inspect(reflect.TypeFor[*T](), hide(unsafe.Pointer(p)), false) }

// CopiesInResult is [Result] for the bytes of removed copies only.
func CopiesInResult[T any](p *T) { inspect(reflect.TypeFor[*T](), hide(unsafe.Pointer(p)), true) }

func inspect(pointer reflect.Type, p unsafe.Pointer, onlyCopies bool) {
	if count.Load() == 0 && everIdle.Load() == 0 || !isSampled() {
		return
	}
	v := reflect.NewAt(pointer.Elem(), p).Elem()
	if v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	w := walk{budget: 1000, onlyCopies: onlyCopies}
	w.value(v)
}

// A walk looks for bytes in a result. It reads none of them, and so opens no page.
type walk struct {
	budget     int // of values, which also ends cycles
	onlyCopies bool
}

// value follows pointers, slices and exported fields. Other fields may be stale on purpose. Maps and
// interfaces are left out, because reading one while another goroutine writes it can crash.
func (w *walk) value(v reflect.Value) {
	const maxElements = 16
	w.budget--
	if w.budget < 0 || !v.IsValid() {
		return
	}
	switch k := v.Kind(); {
	case k == reflect.String || isBytes(v.Type()):
		w.bytes(span{uintptr(v.UnsafePointer()), uintptr(v.Len())})
	case k == reflect.Pointer && isGoMemory(v.UnsafePointer()):
		w.value(v.Elem())
	case k == reflect.Slice && isGoMemory(v.UnsafePointer()):
		for i := 0; i < min(v.Len(), maxElements); i++ {
			w.value(v.Index(i))
		}
	case k == reflect.Struct:
		for i := range v.NumField() {
			if field := v.Field(i); field.CanInterface() {
				w.value(field)
			}
		}
	}
}

func (w *walk) bytes(s span) {
	if s.size == 0 || !inArena(s.start) && (w.onlyCopies || !isIdle(s)) {
		return
	}
	u := use{at: callers(), goroutine: goroutine(), isReturn: true}
	lock()
	defer unlock()
	if l := loanAt(s.start); l != nil && (l.copy != 0 || !w.onlyCopies) {
		l.reportUse(&u)
	}
	for i := range idle {
		if entry := &idle[i]; s.overlaps(entry.span()) {
			report(invalid, &loan{kind: pooled, ending: putBack, made: entry.put, ended: entry.put}, &u)
		}
	}
}

// An idleBuffer lies in a pool without a loan, because it was empty at Get or has outgrown its loan.
// No access to it faults, so only a return can show that it is still in use.
type idleBuffer struct {
	start, size atomic.Uintptr // can be read without the lock
	bytes       []byte         // keeps the memory from being reused
	put         stack
}

func (b *idleBuffer) span() span { return span{b.start.Load(), b.size.Load()} }

var (
	idle     [16]idleBuffer // the latest
	everIdle atomic.Uint32
)

// isIdle needs no lock, and may be wrong while an entry changes.
func isIdle(s span) bool {
	for i := range min(everIdle.Load(), uint32(len(idle))) {
		if s.overlaps(idle[i].span()) {
			return true
		}
	}
	return false
}

func enterPool(b []byte) {
	if !isSampled() {
		return
	}
	at := callers()
	lock()
	defer unlock()
	entry := &idle[(everIdle.Add(1)-1)%uint32(len(idle))]
	entry.bytes, entry.put = b, at
	entry.start.Store(spanOf(b).start)
	entry.size.Store(spanOf(b).size)
}

func leavePool(s span) {
	if !isIdle(s) {
		return
	}
	lock()
	defer unlock()
	for i := range idle {
		if entry := &idle[i]; s.overlaps(entry.span()) {
			entry.bytes = nil
			entry.size.Store(0)
		}
	}
}
