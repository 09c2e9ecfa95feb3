package inboxbench

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// newSQLiteFile returns a path for a new database, and a function that removes that database. database is sqliteDisk,
// sqlite:FILE or sqlite://FILE. It is an error if FILE or one of its journals exists, because remove would delete it.
func newSQLiteFile(database string) (path string, remove func() error, err error) {
	if database == sqliteDisk {
		folder, err := os.MkdirTemp("", "msgpath-bench-*")
		return filepath.Join(folder, "inbox.db"), func() error { return os.RemoveAll(folder) }, err
	}
	path = strings.TrimPrefix(strings.TrimPrefix(database, "sqlite:"), "//")
	files := []string{path, path + "-wal", path + "-shm", path + "-journal"}
	for _, f := range files {
		if _, err := os.Lstat(f); err == nil {
			return "", nil, fmt.Errorf("--database: %s exists: each scenario creates and removes it, so name another", f)
		}
	}
	return path, func() (err error) {
		for _, f := range files {
			err = errors.Join(err, os.RemoveAll(f))
		}
		return err
	}, nil
}
