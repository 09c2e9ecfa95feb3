package fence

import (
	"sync/atomic"
	"syscall"
	"unsafe"
)

// fullMark stands in the standard output where the room for loans has run out, and so tells package alias
// which tests had ended by then.
const fullMark = "\x16msgpath: no room for further loans\n"

var (
	isFull   atomic.Bool
	hasBegun atomic.Bool // a test has begun while there was room
)

// reportFull says once that a loan did not fit.
func reportFull() {
	if isFull.Swap(true) {
		return
	}
	report(full, &noLoan, &noUse)
	_, _, _ = syscall.RawSyscall(syscall.SYS_WRITE, uintptr(syscall.Stdout), uintptr(unsafe.Pointer(unsafe.StringData(fullMark))), uintptr(len(fullMark)))
}

// IsCrowdedOut reports whether the test that begins is to be skipped, because earlier ones have used up
// the room for loans. Package alias runs it in a fresh process. That would not help if the room was gone
// before the first test.
func IsCrowdedOut() bool {
	if !isFull.Load() {
		hasBegun.Store(true)
		return false
	}
	return hasBegun.Load()
}
