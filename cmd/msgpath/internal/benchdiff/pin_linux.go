package benchdiff

import (
	"runtime"

	"golang.org/x/sys/unix"
)

func init() { pinChildProcesses = pinThread }

// pinThread pins the thread of the calling goroutine to the last CPU that it may use. A child process inherits the CPU
// from the thread that starts it. The thread stays locked, so it ends with the goroutine and runs no other.
func pinThread() {
	runtime.LockOSThread()
	var cpus unix.CPUSet
	if unix.SchedGetaffinity(0, &cpus) != nil {
		return
	}
	for cpu := 0; cpus.Count() > 1; cpu++ {
		cpus.Clear(cpu)
	}
	_ = unix.SchedSetaffinity(0, &cpus)
}
