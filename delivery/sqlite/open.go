package sqlite

import (
	"database/sql"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"strings"

	_ "modernc.org/sqlite" // registers the driver "sqlite", on which importers of this package rely too

	"github.com/msgpath/msgpath/delivery/sqlite/nodriver"
)

// Database keeps receipts and work in the tables delivery_* of an SQLite database. It implements
// delivery.Database[*sql.Tx].
type Database = nodriver.Database

// New returns a Database on db, which the application closes. All Databases on the same db take turns to write.
func New(db *sql.DB) *Database { return nodriver.New(db) }

// Open opens an application's database file, which is created if it does not exist. Commits on its connections
// are durable, and transactions wait for the write lock when they begin.
func Open(file string) (*sql.DB, error) {
	path, err := filepath.Abs(file)
	if err != nil {
		return nil, fmt.Errorf("sqlite: open %q: %w", file, err)
	}
	db, err := sql.Open("sqlite", dataSource(filepath.ToSlash(path)))
	if err != nil {
		return nil, fmt.Errorf("sqlite: open %q: %w", file, err)
	}
	db.SetMaxIdleConns(8)
	if err := db.Ping(); err != nil {
		return nil, errors.Join(fmt.Errorf("sqlite: open %q: %w", file, err), db.Close())
	}
	return db, nil
}

// dataSource returns the data source name for a database file. path is absolute and uses forward slashes.
func dataSource(path string) string {
	// The page cache is 8 MB, and the write-ahead log is checkpointed at 16 MB. New receipts change pages all over
	// their table, and with a larger log those pages are copied to the database file less often. Without fullfsync,
	// macOS leaves a commit in the drive's cache.
	settings := url.Values{
		"_txlock": {"immediate"}, "_busy_timeout": {"10000"}, "_journal_mode": {"WAL"}, "_synchronous": {"FULL"},
		"_pragma": {"cache_size(-8192)", "wal_autocheckpoint(4096)", "fullfsync(1)"},
	}
	if !strings.HasPrefix(path, "/") { // a Windows drive letter would be taken for a host name
		path = "/" + path
	}
	return (&url.URL{Scheme: "file", Path: path, RawQuery: settings.Encode()}).String()
}
