package sqlite

import (
	"errors"
	"path/filepath"
	"strings"
	"sync"

	"modernc.org/sqlite"
	sqlite3 "modernc.org/sqlite/lib"
)

// tempDirMu serialises the changes of SQLite's temporary directory, which is one setting for the whole process.
var tempDirMu sync.Mutex

// withTempDir runs a transaction that sorts all rows, for which SQLite needs temporary files. If SQLite finds no
// directory for them, as in a container with a read-only root, the transaction is repeated with the directory
// of the archive. The process-wide setting is changed only in that case, so as not to override a temporary directory
// that works for other databases.
func (d *Database) withTempDir(transaction func() error) error {
	err := transaction()
	if sqliteErr, ok := errors.AsType[*sqlite.Error](err); !ok || sqliteErr.Code() != sqlite3.SQLITE_IOERR_GETTEMPPATH {
		return err
	}
	tempDirMu.Lock()
	defer tempDirMu.Unlock()
	if err := d.setTempDir(filepath.Dir(d.file)); err != nil {
		return err
	}
	err = transaction()
	return errors.Join(err, d.setTempDir(""))
}

// setTempDir sets SQLite's temporary directory. With "", SQLite searches for one itself again.
func (d *Database) setTempDir(dir string) error {
	_, err := d.writer.Exec("PRAGMA temp_store_directory = '" + strings.ReplaceAll(dir, "'", "''") + "'")
	return err
}
