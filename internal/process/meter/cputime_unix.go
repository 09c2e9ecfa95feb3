//go:build unix

package meter

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// processCPU returns the user and system time of the process so far.
func processCPU() time.Duration { return readClock(unix.CLOCK_PROCESS_CPUTIME_ID) }

// ThreadCPU returns the user and system time of the calling thread so far.
func ThreadCPU() time.Duration { return readClock(unix.CLOCK_THREAD_CPUTIME_ID) }

func readClock(clock int32) time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(clock, &t); err != nil {
		panic(fmt.Sprintf("meter: read CPU clock: %v", err)) // only a wrong argument makes the call fail
	}
	return time.Duration(t.Nano())
}
