//go:build linux || darwin

package sqlite

import (
	"io/fs"
	"os"
	"syscall"
)

func init() {
	flock = func(f *os.File, shared bool) error {
		how := syscall.LOCK_EX
		if shared {
			how = syscall.LOCK_SH
		}
		return syscall.Flock(int(f.Fd()), how|syscall.LOCK_NB)
	}
	chownLike = func(name string, like fs.FileInfo) error {
		owner := like.Sys().(*syscall.Stat_t)
		return os.Chown(name, int(owner.Uid), int(owner.Gid))
	}
}
