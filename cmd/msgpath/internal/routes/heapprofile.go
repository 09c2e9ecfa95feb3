//go:build msgpathcounters

package routes

import (
	"maps"
	"path"
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/bench/counted"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/base/probe"
	"github.com/msgpath/msgpath/verdict"
)

const (
	// Go samples an allocation after at most 18.1 times profileRate bytes, so the heap profile has every allocation of
	// largePayload bytes or more.
	profileRate = 4096

	maxHeap = 1 << 30 // only a route that runs wild reaches it, and is then collected

	ownDir = "cmd/msgpath/internal/routes"
)

// archiveCheck is the function with which a route reads an archive back. That is the route's check, and no node's work.
var archiveCheck = runtime.FuncForPC(reflect.ValueOf((*network).storedRows).Pointer()).Name()

// simulateAndProfile is like simulate with large payloads. It also returns how many payloads each source line has
// allocated outside the functions that count their work. It subtracts what the line allocates on the same route with
// small payloads, such as a buffer for each connection.
func simulateAndProfile(t *testing.T, run func(*network)) (counts map[string]counters.Set, uncounted map[probe.Line]int64) {
	defer profileSteadily()()
	atStart := heapProfile()
	simulate(t, run, smallPayload)
	afterSmall := heapProfile()
	counts = simulate(t, run, largePayload)
	afterLarge := heapProfile()

	excluded := []string{archiveCheck}
	for _, set := range counts {
		excluded = append(excluded, counters.Copiers(set)...)
	}
	start, small, uncounted := payloadsIn(atStart, excluded), payloadsIn(afterSmall, excluded), payloadsIn(afterLarge, excluded)
	for at := range uncounted { // a profile includes the earlier ones
		uncounted[at] = (uncounted[at] - small[at]) - (small[at] - start[at])
	}
	return counts, uncounted
}

// profileSteadily is like steadyRuntime, and also lets the heap profile record each large payload.
func profileSteadily() (restore func()) {
	restoreRuntime := steadyRuntime()
	rate := runtime.MemProfileRate
	runtime.MemProfileRate = profileRate
	return func() {
		runtime.MemProfileRate = rate
		restoreRuntime()
	}
}

// steadyRuntime turns off all processors but one, and the garbage collector. Either would make a pool miss at random.
func steadyRuntime() (restore func()) {
	processors := runtime.GOMAXPROCS(1)
	percent := debug.SetGCPercent(-1)
	limit := debug.SetMemoryLimit(maxHeap)
	return func() {
		debug.SetMemoryLimit(limit)
		debug.SetGCPercent(percent)
		runtime.GOMAXPROCS(processors)
	}
}

func heapProfile() []runtime.MemProfileRecord {
	runtime.GC() // the profile ends at the last collection
	for size := 0; ; {
		records := make([]runtime.MemProfileRecord, 2*size)
		var fits bool
		if size, fits = runtime.MemProfile(records, true); fits {
			return records[:size]
		}
	}
}

// payloadsIn returns, for each source line, how many large payloads would fit into its uncounted allocations.
func payloadsIn(profile []runtime.MemProfileRecord, excluded []string) map[probe.Line]int64 {
	payloads := make(map[probe.Line]int64)
	for _, r := range profile { // all objects of a record have one size
		if r.AllocObjects > 0 && r.AllocBytes/r.AllocObjects >= largePayload {
			if at, ok := uncountedLine(r.Stack(), excluded); ok {
				payloads[at] += r.AllocObjects * (r.AllocBytes / r.AllocObjects / largePayload)
			}
		}
	}
	return payloads
}

// uncountedLine returns the innermost handwritten line of msgpath in the stack of an allocation, so a library's
// allocation belongs to the line that has called the library. ok is false if the stack's 32 frames have no such line,
// if the line is the route's own, or if one of the functions in excluded is among them.
func uncountedLine(stack []uintptr, excluded []string) (at probe.Line, ok bool) {
	frames := runtime.CallersFrames(stack)
	for more := true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		line, isOwn := probe.LineOf(f)
		switch {
		case slices.Contains(excluded, f.Function):
			return at, false
		case ok: // look further only for an excluded function
		case !isOwn, strings.HasSuffix(line.File, ".pb.go"):
		case path.Dir(line.File) == ownDir:
			return at, false
		default:
			at, ok = line, true
		}
	}
	return at, ok
}

// addUncountedCopies adds payloads to r as copies of the node verdict.UncountedNode, with a source file as the call site.
// The number per message is rounded down, which drops a buffer that grows once and serves many messages.
func addUncountedCopies(r *verdict.Record, run *verdict.Run, payloads map[probe.Line]int64) {
	byFile, lines := make(map[string]int64), make(map[string][]string)
	for at, n := range payloads {
		if n > 0 {
			byFile[at.File] += n
			lines[at.File] = append(lines[at.File], at.String())
		}
	}
	run.Nodes = append(run.Nodes, verdict.Node{Name: verdict.UncountedNode, Delivered: numMessages})
	for _, file := range slices.Sorted(maps.Keys(byFile)) {
		if copies := uint64(byFile[file] / numMessages); copies > 0 {
			slices.Sort(lines[file])
			work := counters.SiteCounts{Site: file, Counts: counters.Counts{Copies: copies, CopiedBytes: copies * largePayload}}
			counted.AddFacts(r, *run, verdict.UncountedNode, []counters.SiteCounts{work}, 1)
			counted.AddLines(r, run.Series, verdict.UncountedNode, []counters.SiteLines{{Site: file, Event: "copy", At: lines[file]}})
		}
	}
}
