package probe

import (
	"runtime"
	"sync"

	"github.com/msgpath/msgpath/counters"
)

// An origin is a call of a probe.
type origin struct {
	kind  Kind
	set   counters.Set // the Set that a counter has got
	stack stack
}

// A stack has the program counters of the innermost calls, followed by zeros.
type stack [48]uintptr

func callers() (s stack) {
	runtime.Callers(0, s[:])
	return s
}

var (
	mu       sync.Mutex
	recorded = make(map[origin]int)  // bytes
	pending  = make(map[uintptr]int) // bytes of small passes that are not recorded yet, by the call of the probe
)

func record(at origin, n int) {
	mu.Lock()
	defer mu.Unlock()
	recorded[at] += n
}

// minRecordedBytes is how many bytes a probe collects before it takes a call stack. A stack for each byte would make
// a loop over the payloads take minutes. The collected bytes keep their line, but get the callers of the last ones.
const minRecordedBytes = 256

// recordPass records a pass over n bytes. The caller must be the probe that the node's code has called.
func recordPass(n int) {
	if 0 < n && n < minRecordedBytes {
		const framesToSkip = 3 // Callers, recordPass and the probe
		var call [1]uintptr
		runtime.Callers(framesToSkip, call[:])
		n = collect(call[0], n)
	}
	if n > 0 {
		record(origin{kind: Pass, stack: callers()}, n)
	}
}

// collect adds n to the pending bytes of call. It takes and returns them if they are enough, and returns 0 otherwise.
func collect(call uintptr, n int) int {
	mu.Lock()
	defer mu.Unlock()
	n += pending[call]
	if n < minRecordedBytes {
		pending[call] = n
		return 0
	}
	pending[call] = 0
	return n
}

// take returns what has been recorded, and starts again.
func take() map[origin]int {
	mu.Lock()
	defer mu.Unlock()
	taken := recorded
	recorded = make(map[origin]int)
	clear(pending)
	return taken
}
