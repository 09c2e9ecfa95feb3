package sqlite

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// After a restore by root, the node's user owns all files that it writes.
func TestRestoreKeepsTheOwner(t *testing.T) {
	t.Parallel()
	const owner = 12345
	file, backup := crashedWithBackup(t)
	must(t, os.Remove(file+".lock"))
	if err := os.Chown(file, owner, owner); err != nil {
		t.Skipf("needs root: %v", err)
	}
	must(t, Restore(t.Context(), backup, file, nil))
	for _, name := range []string{file, file + ".lock", PayloadDir(file), filepath.Join(PayloadDir(file), "00000001")} {
		info, err := os.Stat(name)
		must(t, err)
		if s := info.Sys().(*syscall.Stat_t); s.Uid != owner || s.Gid != owner {
			t.Errorf("%s belongs to %d:%d", name, s.Uid, s.Gid)
		}
	}
}
