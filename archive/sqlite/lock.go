package sqlite

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
)

// System calls that are nil where the system lacks them.
var (
	flock     func(f *os.File, shared bool) error       // locks f, or returns EWOULDBLOCK
	chownLike func(name string, like fs.FileInfo) error // copies the owner and group of like to the named file
)

// inUseError says which process holds the lock of an archive.
type inUseError struct{ process string }

func (e inUseError) Error() string {
	return fmt.Sprintf("in use by process %s: give each node its own SQLite file, or share a PostgreSQL database",
		e.process)
}

// tryLock locks f, or returns an inUseError.
func tryLock(f *os.File, shared bool) error {
	if flock == nil {
		return nil
	}
	err := flock(f, shared)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		holder, _ := os.ReadFile(f.Name())
		return inUseError{strings.TrimSpace(string(holder))}
	}
	return err
}

// lockShared takes a shared lock on the named file, so that lockFile(name) fails until unlock is called. It writes
// nothing, and takes no lock if the file does not exist.
func lockShared(name string) (unlock func(), err error) {
	f, err := os.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return func() {}, nil
	}
	if err != nil {
		return nil, err
	}
	if err := tryLock(f, true); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return func() { _ = f.Close() }, nil
}

// lockFile locks the file called name, which it creates if need be, and writes the PID into it for inUseError.
// The lock lasts until the returned file is closed or the process ends. The lock needs a file of its own: closing a
// descriptor of the database file would release SQLite's locks on that file.
func lockFile(name string) (*os.File, error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, err
	}
	if err = tryLock(f, false); err == nil {
		if err = f.Truncate(0); err == nil {
			_, err = fmt.Fprintln(f, os.Getpid())
		}
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
