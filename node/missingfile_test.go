package node

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/archive/sqlite"
)

// A node starts although its archive's database file was deleted, and logs where the leftover payloads were moved.
func TestStartWithoutTheArchiveFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "relay.db")
	db, err := sqlite.Open(t.Context(), file)
	if err != nil {
		t.Fatal(err)
	}
	_, err = db.Insert(t.Context(), []archive.Row{archivetest.Numbered(1, 1, 10_000)})
	if err := errors.Join(err, db.Close(), os.Remove(file)); err != nil {
		t.Fatal(err)
	}

	var log logBuffer
	run(t, Options{Archive: "sqlite:" + file, Logger: log.logger()})
	log.await(t, "relay.db.replaced-1")
	log.await(t, "bytes=10000")
}
