package watchdog

import (
	"fmt"
	"strings"
	"sync/atomic"
	"time"
)

// AwaitHang counts ticks instead of setting a timer, so the time for which the process is suspended counts as one tick.
// Together the ticks exceed the 30 s for which package bench waits for a delivery, because a run that can still end by
// itself gives a better reason.
const (
	tickInterval = time.Second
	maxIdleTicks = 40
)

var (
	numWatched atomic.Int32 // calls that are between Begin and End
	idleTicks  atomic.Int32 // ticks since the last progress
)

// Begin marks the beginning of a watched call.
func Begin() {
	Progress()
	numWatched.Add(1)
}

// End marks the end of a watched call.
func End() { numWatched.Add(-1) }

// Progress reports that the watched calls are not stuck.
func Progress() { idleTicks.Store(0) }

// AwaitHang blocks until a watched call has made no progress for 40 s. It returns a description of the hang, with the
// lines at which goroutines wait.
func AwaitHang() string {
	for {
		time.Sleep(tickInterval)
		if numWatched.Load() > 0 && idleTicks.Add(1) > maxIdleTicks {
			break
		}
	}
	return fmt.Sprintf("no progress for %v, as in a deadlock. Goroutines wait at these lines, the likeliest cause first:\n\t%s",
		maxIdleTicks*tickInterval, strings.Join(shortStacks(), "\n\t"))
}
