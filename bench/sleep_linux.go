package bench

import (
	"syscall"
	"time"
)

func init() { preciseSleep = nanosleep }

// nanosleep sleeps in a system call instead of on a Go timer. The kernel wakes the thread about 0.1 ms late.
// A signal ends the sleep early.
func nanosleep(d time.Duration) {
	duration := syscall.NsecToTimespec(d.Nanoseconds())
	_ = syscall.Nanosleep(&duration, nil)
}
