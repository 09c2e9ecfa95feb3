package watchdog

import (
	"cmp"
	"fmt"
	"runtime"
	"slices"
	"strings"
)

// maxCalls is the number of calls that shortStacks shows for one goroutine.
const maxCalls = 3

// shortStacks returns a line for each other goroutine that runs code of this module, without duplicates. The deepest
// stacks come first, because an idle goroutine has a shallow one.
func shortStacks() (stacks []string) {
	_, thisFile, _, _ := runtime.Caller(0)
	moduleDir := strings.TrimSuffix(thisFile, "internal/process/watchdog/stacks.go")

	goroutines := allStacks()[1:] // the first is the caller's
	slices.SortStableFunc(goroutines, func(a, b runtime.StackRecord) int {
		return cmp.Compare(len(b.Stack()), len(a.Stack()))
	})
	for _, g := range goroutines {
		stack := describeStack(g.Stack(), moduleDir)
		if stack != "" && !slices.Contains(stacks, stack) {
			stacks = append(stacks, stack)
		}
	}
	return stacks
}

// allStacks returns the stack of each goroutine.
func allStacks() []runtime.StackRecord {
	for {
		records := make([]runtime.StackRecord, 2*runtime.NumGoroutine())
		if n, fits := runtime.GoroutineProfile(records); fits {
			return records[:n]
		}
	}
}

// describeStack returns the innermost calls of stack that are in files under moduleDir, such as
// "storesync/set.go:64 < storesync/set.go:53 < relay/giveup.go:25". It returns "" if there are none.
func describeStack(stack []uintptr, moduleDir string) string {
	var calls []string
	frames := runtime.CallersFrames(stack)
	for len(calls) < maxCalls {
		frame, more := frames.Next()
		if file, isOurs := strings.CutPrefix(frame.File, moduleDir); isOurs {
			calls = append(calls, fmt.Sprintf("%s:%d", file, frame.Line))
		}
		if !more {
			break
		}
	}
	return strings.Join(calls, " < ")
}
