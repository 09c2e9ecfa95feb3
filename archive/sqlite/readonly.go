package sqlite

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"modernc.org/sqlite"
	sqlite3 "modernc.org/sqlite/lib"
)

// freezeIfUnwritable sets d.frozen if SQLite cannot create its files beside d.file, as in a read-only
// directory. There, SQLite reads a file in WAL mode only if the file is opened as immutable, and so without locks.
func (d *Database) freezeIfUnwritable(ctx context.Context) error {
	before, err := os.Stat(d.file)
	if err != nil {
		return err
	}
	db, err := readOnlyPool(d.file)
	if err != nil {
		return err
	}
	defer func() { _ = db.Close() }() // read-only
	_, err = readMark(ctx, db)
	sqliteErr, ok := errors.AsType[*sqlite.Error](err)
	if !ok || sqliteErr.Code() != sqlite3.SQLITE_READONLY_DIRECTORY && sqliteErr.Code()&0xff != sqlite3.SQLITE_CANTOPEN {
		return nil // other errors are left to migrate
	}
	if hasLog(d.file) {
		return fmt.Errorf("%w: to read the WAL %s-wal, SQLite must be able to write its directory: copy the archive to a writable one", err, d.file)
	}
	d.frozen = before
	return nil
}

// hasLog reports whether file has a write-ahead log that is not empty, or whose size cannot be read.
func hasLog(file string) bool {
	info, err := os.Stat(file + "-wal")
	return !errors.Is(err, fs.ErrNotExist) && (err != nil || info.Size() > 0)
}

// checkFrozen returns an error if a file that was read without locks has changed: another user may be
// able to write it.
func (d *Database) checkFrozen() error {
	if d.frozen == nil {
		return nil
	}
	now, err := os.Stat(d.file)
	if err == nil && (hasLog(d.file) || now.Size() != d.frozen.Size() || !now.ModTime().Equal(d.frozen.ModTime())) {
		err = errors.New("the archive was changed while it was read from a read-only directory, so the result is void: try again")
	}
	return err
}
