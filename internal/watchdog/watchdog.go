// Package watchdog detects that the relay has deadlocked during a benchmark. Package bench marks the calls that then
// never return, and msgpath's main function ends the process. In any other program, the marks have no effect.
//
// Do not watch a call whose duration grows with the workload, unless it reports progress.
package watchdog

import (
	"fmt"
	"path"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// maxIdleTicks exceeds the seconds for which package bench waits for a delivery, because a run that can still end by
// itself gives a better reason. Unlike a timer, a count of ticks leaves out the time for which a process is suspended.
const maxIdleTicks = 40

var numWatched, idleTicks atomic.Int32

// Begin marks the beginning of a watched call.
func Begin() { Progress(); numWatched.Add(1) }

// End marks the end of a watched call.
func End() { numWatched.Add(-1) }

// Progress reports that a watched call is not stuck.
func Progress() { idleTicks.Store(0) }

// AwaitHang blocks until a watched call has made no progress for 40 ticks, and returns where the goroutines wait.
func AwaitHang(tick time.Duration) string {
	for numWatched.Load() == 0 || idleTicks.Add(1) <= maxIdleTicks {
		time.Sleep(tick)
	}
	return fmt.Sprintf("no progress for %v, as in a deadlock. Goroutines wait at these lines, the deepest stack first:\n\t%s",
		maxIdleTicks*tick, strings.Join(shortStacks(), "\n\t"))
}

// shortStacks returns the three innermost lines of this module in the stack of each other goroutine. The deepest stacks
// come first, because an idle goroutine has a shallow one.
func shortStacks() (stacks []string) {
	type here struct{}
	module := strings.TrimSuffix(reflect.TypeFor[here]().PkgPath(), "internal/watchdog")
	records := make([]runtime.StackRecord, 2*runtime.NumGoroutine())
	n, _ := runtime.GoroutineProfile(records)
	records = records[1:min(n, len(records))] // the first is the caller's
	slices.SortStableFunc(records, func(a, b runtime.StackRecord) int { return len(b.Stack()) - len(a.Stack()) })
	for _, record := range records {
		var lines []string
		for frames, more := runtime.CallersFrames(record.Stack()), true; more && len(lines) < 3; {
			var f runtime.Frame
			if f, more = frames.Next(); strings.HasPrefix(f.Function, module) {
				lines = append(lines, fmt.Sprintf("%s/%s:%d", path.Base(path.Dir(f.File)), path.Base(f.File), f.Line))
			}
		}
		if stack := strings.Join(lines, " < "); stack != "" && !slices.Contains(stacks, stack) {
			stacks = append(stacks, stack)
		}
	}
	return stacks
}
