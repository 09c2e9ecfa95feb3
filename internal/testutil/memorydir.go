package testutil

import (
	"os"
	"testing"
)

// MemoryDir is t.TempDir in Linux's file system in memory, where there is one. It is for a test that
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
