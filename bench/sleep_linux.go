package bench

import (
	"syscall"
	"time"
)

func init() { preciseSleep = nanosleep }

// nanosleep leaves a sleep to the kernel, which wakes the thread some 0.1 ms late.
// A signal ends it early.
func nanosleep(d time.Duration) {
	duration := syscall.NsecToTimespec(d.Nanoseconds())
	_ = syscall.Nanosleep(&duration, nil)
}
