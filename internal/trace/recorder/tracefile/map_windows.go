//go:build go1.24

package tracefile

import (
	"os"
	"syscall"
	"unsafe"
)

// mapFile extends an empty file to size bytes and maps it: on Windows a mapping cannot be
// larger than its file. memory is nil if the file cannot be mapped.
func mapFile(f *os.File, size int) (memory []byte, backed int) {
	return mapMemory(f, size), size
}

// mapMemory maps the first size bytes of a file, or returns nil.
func mapMemory(f *os.File, size int) []byte {
	mapping, err := syscall.CreateFileMapping(syscall.Handle(f.Fd()), nil, syscall.PAGE_READWRITE, 0, uint32(size), nil)
	if err != nil {
		return nil
	}
	defer syscall.CloseHandle(mapping) // the view keeps the mapping alive
	address, err := syscall.MapViewOfFile(mapping, syscall.FILE_MAP_WRITE, 0, 0, uintptr(size))
	if err != nil {
		return nil
	}
	return unsafe.Slice(*(**byte)(unsafe.Pointer(&address)), size)
}

// processCPU returns 0, which means that CPU time is not measured.
func processCPU() int64 { return 0 }
