package pagecache

import (
	"os"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Cached reports whether the page cache holds the first byte of a file. It skips the test if the file is on tmpfs, or
// if the file system cannot tell. It uses mincore and not a read with RWF_NOWAIT, because such a read starts to load
// the page, and may then report the page that it has just loaded as cached.
func Cached(t testing.TB, file string) bool {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	var s unix.Statfs_t
	if err := unix.Statfs(file, &s); err != nil {
		t.Fatal(err)
	}
	if s.Type == unix.TMPFS_MAGIC {
		t.Skip("no disk")
	}
	page, err := unix.Mmap(int(f.Fd()), 0, 1, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		t.Skipf("mmap: %v", err)
	}
	defer func() { _ = unix.Munmap(page) }()
	var resident byte
	if _, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&page[0])), 1, uintptr(unsafe.Pointer(&resident))); errno != 0 {
		t.Skipf("mincore: %v", errno)
	}
	return resident&1 != 0
}
