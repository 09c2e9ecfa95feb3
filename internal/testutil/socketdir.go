package testutil

import (
	"os"
	"testing"

	"github.com/msgpath/msgpath/internal/process/socketdir"
)

// SocketDir is like t.TempDir, but its path is short enough for a Unix socket with the given name.
func SocketDir(t testing.TB, socket string) string {
	t.Helper()
	dir, err := socketdir.Make(os.TempDir(), socket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) }) // may fail, because exiting processes can still write to dir
	return dir
}
