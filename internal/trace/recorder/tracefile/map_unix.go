//go:build unix && go1.24

package tracefile

import (
	"os"
	"syscall"
)

// mapFile maps size bytes of an empty file. backed is the length of the file, which the
// recorder extends as needed. memory is nil if the file cannot be mapped.
func mapFile(f *os.File, size int) (memory []byte, backed int) {
	backed, err := f.Write(make([]byte, 4096))
	if err != nil {
		return nil, 0
	}
	return mapMemory(f, size), backed
}

// mapMemory maps the first size bytes of a file, or returns nil.
func mapMemory(f *os.File, size int) []byte {
	memory, err := syscall.Mmap(int(f.Fd()), 0, size, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err != nil {
		return nil
	}
	return memory
}

// processCPU returns the user and system time of the process, in nanoseconds.
func processCPU() int64 {
	var usage syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &usage) != nil {
		return 0
	}
	return usage.Utime.Nano() + usage.Stime.Nano()
}
