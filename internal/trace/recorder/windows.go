package recorder

// never is a minimum size that no event reaches.
const never = int(^uint(0) >> 1)

var (
	currentWindow   uint64 // index of the open window's record; 0 between benchmarks
	recording       uint64 // currentWindow, but 0 while a benchmark's timer is stopped
	phase           uint64 // the kind of the latest window
	candidateWindow uint64 // window of a benchmark's last run, until that run is reported or another one follows
	callsOpen       uint64 // 1 once a CallsWindow has been opened
	cpuTime         func() int64
	cpuSince        int64 // cpuTime when recording resumed or chargeCPU last ran

	allocationsCounted uint64 // 1 if the allocator calls Allocate

	minEventBytes = never
	minimumMove   = never // minEventBytes while copies are being recorded; memmove reads it
)

// openWindow begins a window: a period whose events are counted together.
func openWindow(kind uint64, name string) {
	store(&phase, kind)
	window := writeRecord(WindowRecord, []uint64{kind, load(&words[HeaderClock]), 0, 0, allocationsCounted}, name)
	store(&currentWindow, window)
}

func resume() {
	if window := load(&currentWindow); window != 0 && load(&recording) != window {
		cpuSince = cpuTime()
		if !onlyTotals {
			minimumMove = minEventBytes
		}
		store(&recording, window)
	}
}

func pause() {
	chargeCPU()
	minimumMove = never
	store(&recording, 0)
}

func chargeCPU() {
	if window := load(&recording); window != 0 {
		now := cpuTime()
		add(&words[window+WindowCPU], uint64(now-cpuSince))
		cpuSince = now
	}
}

// Call begins a message at the start of the function named by --per. Pass its result to
// [Return]. In a benchmark, iterations are the messages, and calls are not.
func Call() (outer uint64) {
	g := goroutine()
	outer = g.message
	if words == nil || onlyTotals || load(&phase) == BenchmarkWindow {
		return outer
	}
	g.message = add(&words[HeaderClock], 1)
	if add(&words[HeaderCalls], 1) == 1 {
		openWindow(CallsWindow, "")
		resume()
		store(&callsOpen, 1)
	}
	for load(&callsOpen) == 0 { // a concurrent first call is opening the window
		reschedule()
	}
	return outer
}

// Return ends the goroutine's message, and goes back to the message outer, which [Call] has returned.
func Return(outer uint64) { goroutine().message = outer }

// Iteration begins a message of a benchmark.
func Iteration() {
	if load(&phase) == BenchmarkWindow {
		goroutine().message = add(&words[HeaderClock], 1)
	}
}

// isBenchmark reports whether the recorder has started and name is that of a benchmark to record. That excludes the
// root of all benchmarks, and the unnamed ones of testing.Benchmark.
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
		discardWindow(candidateWindow)
		candidateWindow = 0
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
	if iterations > 1 { // the first run is kept, to tell set-up from the iterations
		candidateWindow = load(&currentWindow)
	}
	store(&currentWindow, 0)
}

// Result marks a benchmark's last run as the one that go test reports.
func Result(name string) {
	if isBenchmark(name) {
		candidateWindow = 0
		writeRecord(ResultRecord, nil, name)
	}
}
