package testutil

import (
	"os"
	"testing"
)

// MemoryDir is like t.TempDir, but uses Linux's in-memory file system /dev/shm if possible. It is for a test that
// fsyncs small files many times and does not examine the disk.
func MemoryDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "msgpath-test-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}
