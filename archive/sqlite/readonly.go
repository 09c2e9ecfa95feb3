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

// setImmutableIfUnwritable sets d.immutableStat if SQLite cannot create its -wal and -shm files beside d.file, as in a
// read-only directory. There, SQLite can read a file in WAL mode only as "immutable", that is, without locks.
func (d *Database) setImmutableIfUnwritable(ctx context.Context) error {
	before, err := os.Stat(d.file)
	if err != nil {
		return err
	}
	db, err := readOnlyPool(d.file)
	if err != nil {
		return err
	}
	defer func() { _ = db.Close() }() // read-only
	_, err = readMark(ctx, db)        // only to see whether SQLite can read the file
	sqliteErr, ok := errors.AsType[*sqlite.Error](err)
	if !ok || sqliteErr.Code() != sqlite3.SQLITE_READONLY_DIRECTORY && sqliteErr.Code()&0xff != sqlite3.SQLITE_CANTOPEN {
		return nil // other errors are left to Database.migrate
	}
	if hasLog(d.file) {
		return fmt.Errorf("%w: to read the WAL %s-wal, SQLite must be able to write its directory: copy the archive to a writable one", err, d.file)
	}
	d.immutableStat = before
	return nil
}

// hasLog reports whether file has a write-ahead log that is not empty, or whose size cannot be read.
func hasLog(file string) bool {
	info, err := os.Stat(file + "-wal")
	return !errors.Is(err, fs.ErrNotExist) && (err != nil || info.Size() > 0)
}

// checkUnchanged returns an error if the file was opened as immutable and has changed since. That can happen because
// another user may have permission to write it.
func (d *Database) checkUnchanged() error {
	if d.immutableStat == nil {
		return nil
	}
	now, err := os.Stat(d.file)
	if err == nil && (hasLog(d.file) ||
		now.Size() != d.immutableStat.Size() || !now.ModTime().Equal(d.immutableStat.ModTime())) {
		err = errors.New("the archive was changed while it was read from a read-only directory, so the result is void: try again")
	}
	return err
}
