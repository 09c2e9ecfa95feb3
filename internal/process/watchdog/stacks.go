package watchdog

import (
	"cmp"
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

// maxCalls is the number of calls that shortStacks shows for one goroutine.
const maxCalls = 3

// moduleDir returns the prefix that the files of this module have in a stack.
func moduleDir() string {
	_, thisFile, _, _ := runtime.Caller(0)
	return strings.TrimSuffix(thisFile, "internal/process/watchdog/stacks.go")
}

// shortStacks returns a line for each other goroutine that runs code of this module, without duplicates. Those that
// wait for a mutex come first. The deepest stacks follow, because an idle goroutine has a shallow one.
func shortStacks() (stacks []string) {
	goroutines := allStacks()[1:] // the first is the caller's
	slices.SortStableFunc(goroutines, func(a, b runtime.StackRecord) int {
		return cmp.Compare(len(b.Stack()), len(a.Stack()))
	})
	blocked := slices.DeleteFunc(slices.Clone(goroutines), func(g runtime.StackRecord) bool { return !waitsForMutex(g) })
	for _, g := range slices.Concat(blocked, goroutines) {
		stack := describeStack(g.Stack(), moduleDir())
		if stack != "" && !slices.Contains(stacks, stack) {
			stacks = append(stacks, stack)
		}
	}
	return stacks
}

var mutexMethod = regexp.MustCompile(`sync\.\(\*(RW)?Mutex\)\.`)

func waitsForMutex(g runtime.StackRecord) bool {
	frames := runtime.CallersFrames(g.Stack())
	for {
		frame, more := frames.Next()
		if mutexMethod.MatchString(frame.Function) {
			return true
		}
		if !more {
			return false
		}
	}
}

// tracebackCall matches the two lines that Go prints for a call in the stack of a panic, and captures its position.
var tracebackCall = regexp.MustCompile(`(?m)^(?:\S.*\)|created by .*)\n\t(.+\.(?:go|s):\d+)(?: \+0x.*)?$`)

// ShortenTracebacks replaces each call in the stacks of a crashed program's output with its file and line. It removes
// the calls outside this module.
func ShortenTracebacks(output string) string {
	return tracebackCall.ReplaceAllStringFunc(output, func(call string) string {
		position, isOurs := strings.CutPrefix(tracebackCall.FindStringSubmatch(call)[1], moduleDir())
		if !isOurs {
			return ""
		}
		return position
	})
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
