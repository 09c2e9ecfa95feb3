package meter

import (
	"runtime"
	"time"
)

// Usage is the cumulative CPU time, allocations and GC cycles of the process.
type Usage struct {
	CPU            time.Duration // user and system time of all threads
	Bytes, Objects uint64        // allocated on the heap
	GCCycles       uint32
}

// Read returns the usage so far. It stops the world, and allocates nothing.
func Read() Usage {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return Usage{CPU: processCPU(), Bytes: stats.TotalAlloc, Objects: stats.Mallocs, GCCycles: stats.NumGC}
}
