//go:build go1.24

package recorder

// never is a minimum size that no event reaches.
const never = int(^uint(0) >> 1)

// The state of the windows. A window is a period whose events are counted together.
var (
	currentWindow     uint64 // index of the open window's record; 0 between benchmarks
	recording         uint64 // currentWindow, but 0 while a benchmark's timer is stopped
	phase             uint64 // the kind of the latest window, such as BenchmarkWindow
	unreportedWindow  uint64 // window of a benchmark's latest run, until Result reports it or another run follows
	callsWindowOpened uint64 // 1 once a CallsWindow has been opened
	cpuTime           func() int64
	cpuAtLastUpdate   int64 // result of cpuTime at the last resume or updateWindowCPU

	allocationsCounted uint64 // 1 if the allocator calls Allocate

	minEventBytes = never
	minimumMove   = never // memmove reports copies of at least this size: minEventBytes while recording them
)

// openWindow begins a window of the given kind. name is that of the benchmark, if there is one.
func openWindow(kind uint64, name string) {
	store(&phase, kind)
	window := writeRecord(WindowRecord, []uint64{kind, load(&words[HeaderClock]), 0, 0, allocationsCounted}, name)
	store(&currentWindow, window)
}

func resume() {
	if window := load(&currentWindow); window != 0 && load(&recording) != window {
		cpuAtLastUpdate = cpuTime()
		if !onlyTotals {
			minimumMove = minEventBytes
		}
		store(&recording, window)
	}
}

func pause() {
	updateWindowCPU()
	minimumMove = never
	store(&recording, 0)
}

func updateWindowCPU() {
	if window := load(&recording); window != 0 {
		now := cpuTime()
		add(&words[window+WindowCPU], uint64(now-cpuAtLastUpdate))
		cpuAtLastUpdate = now
	}
}

// Call begins a message, and is called on entry to the function named by --per. Pass its result to [Return]. It does
// nothing in a benchmark, whose messages are its iterations.
func Call() (outer uint64) {
	g := goroutine()
	outer = g.message
	if words == nil || onlyTotals || load(&phase) == BenchmarkWindow {
		return outer
	}
	g.beginMessage()
	if add(&words[HeaderCalls], 1) == 1 {
		openWindow(CallsWindow, "")
		resume()
		store(&callsWindowOpened, 1)
	}
	for load(&callsWindowOpened) == 0 { // a concurrent first call is opening the window
		reschedule()
	}
	return outer
}

// Return ends the goroutine's message and restores the previous one. outer is the result of [Call].
func Return(outer uint64) { goroutine().message = outer }

// Iteration begins a message, and is called at the start of each iteration of a benchmark.
func Iteration() {
	if load(&phase) == BenchmarkWindow {
		goroutine().beginMessage()
	}
}

func (g *local) beginMessage() {
	g.message = add(&words[HeaderClock], 1)
	g.messagesBegun++
}

// isBenchmark reports whether the recorder has started and name is that of a benchmark to record. It is false for the
// root testing.B, which runs all other benchmarks, and for the unnamed benchmarks of testing.Benchmark.
func isBenchmark(name string) bool {
	const prefix = "Benchmark"
	return words != nil && len(name) >= len(prefix) && name[:len(prefix)] == prefix
}

// ResetTimer discards what a benchmark has done so far.
func ResetTimer(name string, running bool) {
	if isBenchmark(name) {
		pause()
		if load(&phase) == BenchmarkWindow {
			discardWindow(load(&currentWindow))
		}
		discardWindow(unreportedWindow)
		unreportedWindow = 0
		openWindow(BenchmarkWindow, name)
		SetTimer(name, running)
	}
}

// discardWindow lets later windows reuse the counters of a window.
func discardWindow(window uint64) {
	if window != 0 {
		store(&words[window+WindowDiscarded], 1)
	}
}

// SetTimer starts or stops recording with a benchmark's timer.
func SetTimer(name string, running bool) {
	switch {
	case !isBenchmark(name):
	case running:
		resume()
	default:
		pause()
	}
}

// EndRun records the end of one call of a benchmark function. bytes is the argument of its SetBytes.
func EndRun(name string, iterations int, bytes int64, failed, skipped bool) {
	if !isBenchmark(name) {
		return
	}
	outcome := uint64(RunMeasured)
	if failed {
		outcome = RunFailed
	} else if skipped {
		outcome = RunSkipped
	}
	pause()
	writeRecord(RunRecord, []uint64{load(&currentWindow), uint64(iterations), outcome, load(&words[HeaderClock]), uint64(max(bytes, 0))}, name)
	if iterations > 1 { // never discard the run with b.N = 1: the analysis needs it to tell set-up from iterations
		unreportedWindow = load(&currentWindow)
	}
	store(&currentWindow, 0)
}

// Result marks a benchmark's last run as the one that go test reports.
func Result(name string) {
	if isBenchmark(name) {
		unreportedWindow = 0
		writeRecord(ResultRecord, nil, name)
	}
}
