package recorder

const never = int(^uint(0) >> 1)

var (
	current   uint64 // the open window; 0 between benchmarks
	recording uint64 // the same, but 0 while a benchmark's timer is stopped
	phase     uint64 // the kind of the latest window
	candidate uint64 // window of a benchmark's last run, until it is reported or another one follows
	callsOpen uint64 // 1 once a CallsWindow has been opened
	cpuTime   func() int64
	cpuSince  int64

	allocations uint64 // 1 if the allocator calls Allocate

	minimum     = never // bytes of the smallest event
	minimumMove = never // the same while recording; memmove reads it
)

// open begins a window.
func open(kind uint64, name string) {
	store(&phase, kind)
	store(&current, write(WindowRecord, []uint64{kind, load(&words[HeaderClock]), 0, 0, allocations}, name))
}

func resume() {
	if window := load(&current); window != 0 && load(&recording) != window {
		cpuSince = cpuTime()
		if !onlyTotals {
			minimumMove = minimum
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
		open(CallsWindow, "")
		resume()
		store(&callsOpen, 1)
	}
	for load(&callsOpen) == 0 { // a concurrent first call is opening the window
		reschedule()
	}
	return outer
}

// Return ends the goroutine's message.
func Return(outer uint64) { goroutine().message = outer }

// Iteration begins a message of a benchmark.
func Iteration() {
	if load(&phase) == BenchmarkWindow {
		goroutine().message = add(&words[HeaderClock], 1)
	}
}

// isBenchmark excludes the root of all benchmarks, and the unnamed ones of testing.Benchmark.
func isBenchmark(name string) bool {
	const prefix = "Benchmark"
	return words != nil && len(name) >= len(prefix) && name[:len(prefix)] == prefix
}

// ResetTimer discards what a benchmark has done so far.
func ResetTimer(name string, running bool) {
	if isBenchmark(name) {
		pause()
		if load(&phase) == BenchmarkWindow {
			discard(load(&current))
		}
		discard(candidate)
		candidate = 0
		open(BenchmarkWindow, name)
		SetTimer(name, running)
	}
}

// discard frees the counters of a window.
func discard(window uint64) {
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

// EndRun follows each call of a benchmark function. bytes is the argument of its SetBytes.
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
	write(RunRecord, []uint64{load(&current), uint64(iterations), outcome, load(&words[HeaderClock]), uint64(max(bytes, 0))}, name)
	if iterations > 1 { // the first run is kept, to tell set-up from the iterations
		candidate = load(&current)
	}
	store(&current, 0)
}

// Result marks a benchmark's last run as the one that go test reports.
func Result(name string) {
	if isBenchmark(name) {
		candidate = 0
		write(ResultRecord, nil, name)
	}
}
