package sqlite

import (
	"log/slog"
	"os"
	"strings"
	"testing"
)

// copiers copy the file of a running node by other means than Backup.
var copiers = map[string]func(t *testing.T, d *Database, to string){
	"cp": func(t *testing.T, d *Database, to string) { copyOver(t, d.file, to) },
	"VACUUM INTO": func(t *testing.T, d *Database, to string) {
		execRaw(t, d.file, "VACUUM INTO '"+to+"'")()
	},
	"backup API": func(t *testing.T, d *Database, to string) {
		conn, err := d.reader.Conn(t.Context())
		must(t, err)
		must(t, (&copier{progress: noProgress}).copyPages(t.Context(), conn, to))
		must(t, conn.Close())
	},
}

// insertInline inserts the batches in [fromBatch, toBatch). Each has 9 rows, none with a payload in a segment.
func insertInline(t *testing.T, d *Database, fromBatch, toBatch int) {
	t.Helper()
	for i := fromBatch; i < toBatch; i++ {
		mustInsert(t, d, mixedRows(10*i+1, 9))
	}
}

// A running node's file is copied, and the node checkpoints and writes on. Open must refuse the copy combined with the
// newer WAL. The node itself starts from a backup, so its file and a backup API copy begin with equal schema_versions.
func TestCopyOfARunningNode(t *testing.T) {
	source := newName(t)
	must(t, openFile(t, Options{}, source).Close())
	for how, copyFile := range copiers {
		for _, when := range []string{"after a checkpoint", "between checkpoints"} {
			t.Run(how+" "+when, func(t *testing.T) {
				t.Parallel()
				live, copied := backupOf(t, source), newName(t)
				d := openFile(t, Options{}, live)
				insertInline(t, d, 0, 5)
				must(t, d.Checkpoint(t.Context()))
				if when == "between checkpoints" {
					insertInline(t, d, 5, 10)
				}
				copyFile(t, d, copied)
				insertInline(t, d, 10, 30)
				must(t, d.Checkpoint(t.Context()))
				insertInline(t, d, 30, 35)
				copyOver(t, live+"-wal", copied+"-wal")
				requireUnchanged(t, copied, func() {
					_, err := Options{Exclusive: true}.Open(t.Context(), copied)
					requireError(t, err, "is the WAL of another archive")
				})
			})
		}
	}
}

// VACUUM INTO renumbers pages, so Open must refuse its copy with the source's WAL, even if nothing was written since.
func TestVacuumedCopyWithSourceWALIsRefused(t *testing.T) {
	live, copied := newName(t), newName(t)
	d := openFile(t, Options{}, live)
	insertInline(t, d, 0, 5)
	must(t, d.Checkpoint(t.Context()))
	insertInline(t, d, 5, 6)
	copiers["VACUUM INTO"](t, d, copied)
	copyOver(t, live+"-wal", copied+"-wal")
	_, err := Open(t.Context(), copied)
	requireError(t, err, "is the WAL of another archive")
}

// A file's own WAL, however short, is recognized without the slow integrity check, which would log a line.
func TestOwnLogNeedsNoIntegrityCheck(t *testing.T) {
	name := newName(t)
	d := openFile(t, Options{}, name)
	for i, mode := range []string{"PASSIVE", "TRUNCATE", "PASSIVE"} {
		mustInsert(t, d, mixedRows(i+1, 1))
		var logged strings.Builder
		foreign, err := hasForeignLog(t.Context(), copyOf(t, name), slog.New(slog.NewTextHandler(&logged, nil)))
		if foreign || err != nil || logged.Len() > 0 {
			t.Fatalf("after %d checkpoints: foreign %v, error %v, logged %q", i, foreign, err, &logged)
		}
		must(t, d.flush(t.Context(), mode))
	}
}

// A node is killed while it migrates a copy made by the backup API. Open must accept its WAL, although the
// schema_version there differs from the file's.
func TestOwnLogOfAMigration(t *testing.T) {
	source, name := newName(t), newName(t)
	d := openFile(t, Options{}, source)
	insertInline(t, d, 0, 1)
	unmark(t, d)
	copiers["backup API"](t, d, name)
	must(t, os.Mkdir(PayloadDir(name), 0o755))
	execRaw(t, name, toVersion5+`
		UPDATE goose_db_version SET version_id = 4 WHERE version_id = 5; PRAGMA schema_version = 1`)()
	defer execRaw(t, name, `BEGIN; CREATE TABLE next (n); DROP TABLE next;
		UPDATE goose_db_version SET version_id = 5 WHERE version_id = 4; COMMIT`)()
	requireRows(t, copyOf(t, name), mixedRows(1, 9))
}
