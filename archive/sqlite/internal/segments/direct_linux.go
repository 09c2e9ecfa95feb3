package segments

import (
	"errors"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

func init() {
	directFlag = syscall.O_DIRECT
	dropPageCache = func(f *os.File) error {
		return unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
	}
	newBuffer = mapBuffer
	punchHole = func(f *os.File, offset, length int64) error {
		for {
			err := unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, offset, length)
			if !errors.Is(err, unix.EINTR) {
				return err
			}
		}
	}
}

// mapBuffer returns a buffer that lies in one huge page, if the system has huge pages. A huge page is physically
// contiguous, so a direct write passes the disk one memory address, instead of one for each 4 KiB page.
func mapBuffer() ([]byte, func() error) {
	mapped, err := unix.Mmap(-1, 0, 2*bufferBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		return heapBuffer() // slower, but it works
	}
	b := aligned(mapped, bufferBytes)
	_ = unix.Madvise(b, unix.MADV_HUGEPAGE) // if this fails, as on an older kernel, the buffer gets small pages
	return b, func() error { return unix.Munmap(mapped) }
}
