package fence

import (
	"runtime"
	"unsafe"
)

// This file stands in for what package instrument has added to the runtime. The overlay replaces it.

// hooks are called by the standard library.
var hooks = new(struct {
	// Fault runs in the signal handler. If it returns true, the instruction runs again.
	Fault func(address uintptr, write, known bool, goroutine uint64, at stack) bool
	// Get returns what sync.Pool.Get is to return in place of x.
	Get func(pool uintptr, x any) any
	// Put reports whether sync.Pool.Put is to drop x.
	Put func(pool uintptr, x any) bool
	// Lend returns what package bufio is to return in place of a part of its buffer.
	Lend func(b []byte, peeked bool) []byte
	// Advance says that package bufio reads on in a buffer, and whether it moves the content.
	Advance func(start, size uintptr, slides bool)
	// Reading says that a read into a range begins. It may block, and may store nothing.
	Reading func(start, size uintptr)
	// Overwrite says that a read, or a write to a bytes.Buffer, has stored bytes in a range.
	Overwrite func(start, size uintptr)
	// Moved says that a call of memmove, with a return address, has stored bytes in a range. It runs on the system stack.
	Moved func(start, size, caller uintptr)
	// Kernel says that a system call is about to access a range.
	Kernel func(start, size uintptr, write bool)
})

var (
	// pin keeps the goroutine from being preempted until unpin.
	pin, unpin = runtime.LockOSThread, runtime.UnlockOSThread

	// goroutine identifies the calling goroutine.
	goroutine = func() uint64 { return 0 }

	// watchMoves makes memmove call Moved from now on.
	watchMoves = func() {}

	// mover returns, on the system stack, the calls of the goroutine that has called memmove.
	mover = func() (at stack) { return at }

	// objectSize returns the size of the heap object at an address, and whether the address is
	// in the heap or in a global variable. Other memory may be unmapped at any time.
	objectSize = func(unsafe.Pointer) (size uintptr, isGo bool) { return 0, false }

	// frameAt describes an entry of a stack, without allocating.
	frameAt = func(uintptr) (function, file string, line int) { return "", "", 0 }

	// stackHash identifies the innermost calls of the goroutine, much faster than runtime.Callers.
	stackHash = func() uintptr { return 0 }
)
