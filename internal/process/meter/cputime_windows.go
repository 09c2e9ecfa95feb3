package meter

import (
	"fmt"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

var (
	kernel32        = windows.NewLazySystemDLL("kernel32.dll")
	getProcessTimes = kernel32.NewProc("GetProcessTimes")
	getThreadTimes  = kernel32.NewProc("GetThreadTimes")
)

// processCPU returns the user and system time of the process so far.
func processCPU() time.Duration { return readTimes(getProcessTimes, windows.CurrentProcess()) }

// ThreadCPU returns the user and system time of the calling thread so far.
func ThreadCPU() time.Duration { return readTimes(getThreadTimes, windows.CurrentThread()) }

// readTimes returns the user and system time of a process or thread. The times have the resolution of the
// scheduler's tick, so short runs are noisy.
func readTimes(get *windows.LazyProc, handle windows.Handle) time.Duration {
	var created, exited, kernel, user int64 // in units of 100 ns
	ok, _, err := get.Call(uintptr(handle), uintptr(unsafe.Pointer(&created)), uintptr(unsafe.Pointer(&exited)),
		uintptr(unsafe.Pointer(&kernel)), uintptr(unsafe.Pointer(&user)))
	if ok == 0 {
		panic(fmt.Sprintf("meter: read CPU times: %v", err)) // only a wrong argument makes the call fail
	}
	return time.Duration(100 * (kernel + user))
}
