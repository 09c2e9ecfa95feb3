package sqlite

import (
	"crypto/sha256"
	"database/sql"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
)

// A mark is a random number in the file's header (page 1) that ties the file to its WAL, or "log". A log written for
// another file is "foreign". Earlier releases wrote no marks. See mark.go.

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func requireError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("error %v, want one containing %q", err, want)
	}
}

func noProgress(int64, int64) {}

// newName returns the name of an archive in a folder of its own.
func newName(t *testing.T) string { return filepath.Join(t.TempDir(), "relay.db") }

// mixedRows returns n rows. Every tenth has its payload in a segment.
func mixedRows(from, n int) (rows []archive.Row) {
	for i := from; i < from+n; i++ {
		size := 200
		if i%10 == 0 {
			size = InlineBytes
		}
		rows = append(rows, archivetest.Numbered(uint64(i), int64(i), size))
	}
	return rows
}

// copyOf copies the folder of an archive. If the archive is open, the copy is what a killed node leaves.
func copyOf(t *testing.T, name string) string {
	t.Helper()
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS(filepath.Dir(name))))
	return filepath.Join(dir, filepath.Base(name))
}

func backupOf(t *testing.T, name string) string {
	t.Helper()
	to := newName(t)
	must(t, Backup(t.Context(), name, to, nil))
	return to
}

func copyOver(t *testing.T, from, to string) {
	t.Helper()
	data, err := os.ReadFile(from)
	must(t, err)
	must(t, os.WriteFile(to, data, 0o644))
}

// checksums returns the checksum of each non-empty file under dir, except .lock and -shm files.
func checksums(t *testing.T, dir string) map[string]string {
	t.Helper()
	sums := make(map[string]string)
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() || strings.HasSuffix(name, ".lock") || strings.HasSuffix(name, "-shm") {
			return err
		}
		data, err := os.ReadFile(filepath.Join(dir, name))
		if len(data) > 0 {
			sums[name] = fmt.Sprintf("%.8x", sha256.Sum256(data))
		}
		return err
	}))
	return sums
}

// requireUnchanged fails if action changes a file in the folder of an archive.
func requireUnchanged(t *testing.T, name string, action func()) {
	t.Helper()
	before := checksums(t, filepath.Dir(name))
	action()
	if diff := cmp.Diff(before, checksums(t, filepath.Dir(name))); diff != "" {
		t.Fatalf("files changed (-before +after):\n%s", diff)
	}
}

// requireRows opens an archive as a node does, and fails unless it has exactly these rows, intact.
func requireRows(t *testing.T, name string, rows []archive.Row) {
	t.Helper()
	d := openFile(t, Options{Exclusive: true}, name)
	got := requireIntact(t, d)
	must(t, d.Close())
	for _, r := range rows {
		if !got[r.Key] {
			t.Fatalf("row %d is missing; %d rows, want %d", r.Key.Timestamp, len(got), len(rows))
		}
	}
	if len(got) != len(rows) {
		t.Fatalf("%d rows, want %d", len(got), len(rows))
	}
}

// execRaw runs statements on a plain SQLite connection, which stays open until done is called. Like an earlier release,
// it does not renew the mark.
func execRaw(t *testing.T, name, statements string) (done func()) {
	t.Helper()
	db, err := sql.Open("sqlite", name)
	must(t, err)
	_, err = db.Exec(statements)
	must(t, err)
	return func() { must(t, db.Close()) }
}

// unmark gives an open archive the header that earlier releases write.
func unmark(t *testing.T, d *Database) {
	t.Helper()
	_, err := d.writer.Exec(setMarkSQL(0, 0))
	must(t, err)
	checkpointKeepingMark(t, d)
}

// checkpointKeepingMark checkpoints, but keeps the next write from renewing the mark, so the next log may lack page 1.
func checkpointKeepingMark(t *testing.T, d *Database) {
	t.Helper()
	must(t, d.Checkpoint(t.Context()))
	d.eventsAtLastMark = d.checkpointEvents.Load()
}

func logHasHeader(t *testing.T, name string) (found bool) {
	t.Helper()
	must(t, readLog(name+"-wal", func(f frame) bool { found = f.pageNumber == 1; return !found }))
	return found
}

// A node keeps writing after its archive was copied, and crashes. Its log is put next to the copy. Open, Backup and
// Restore must refuse the copy and leave it unchanged. Without the log, the copy is intact.
func TestForeignLog(t *testing.T) {
	const n = 200
	for _, c := range []struct {
		name               string
		plainCopy, earlier bool   // plainCopy: cp of the closed archive; earlier: copy and log have no marks
		log                string // "whole": all writes since the copy; "long", "short": only the last insert
	}{
		{name: "backup", log: "long"},
		{name: "backup", log: "short"},
		{name: "backup", log: "whole"},
		{name: "backup of an earlier release", earlier: true, log: "long"},
		{name: "backup of an earlier release", earlier: true, log: "short"},
		{name: "backup of an earlier release", earlier: true, log: "whole"},
		{name: "plain copy", plainCopy: true, log: "long"},
		{name: "plain copy", plainCopy: true, log: "short"},
		{name: "plain copy", plainCopy: true, log: "whole"},
		{name: "plain copy of an earlier release", plainCopy: true, earlier: true, log: "long"},
		{name: "plain copy of an earlier release", plainCopy: true, earlier: true, log: "short"},
	} {
		t.Run(c.name+", "+c.log+" log", func(t *testing.T) {
			t.Parallel()
			live := newName(t)
			open := func() *Database {
				d := openFile(t, Options{}, live)
				if c.earlier {
					unmark(t, d)
				}
				return d
			}
			d := open()
			mustInsert(t, d, mixedRows(0, n))
			var backup string
			if c.plainCopy {
				must(t, d.Close())
				backup, d = copyOf(t, live), open()
			} else if backup = backupOf(t, live); c.earlier {
				execRaw(t, backup, setMarkSQL(0, 0))()
			}
			mustDelete(t, d, mixedRows(0, n))
			mustInsert(t, d, mixedRows(n, 2*n))
			if c.log != "whole" { // the whole log would turn the copy into an intact archive with other messages
				checkpointKeepingMark(t, d)
				mustInsert(t, d, mixedRows(3*n+1, map[string]int{"short": 1, "long": 100}[c.log]))
			}
			if logHasHeader(t, live) == (c.log == "short") {
				t.Fatal("only the short log must lack page 1")
			}
			copyOver(t, live+"-wal", backup+"-wal")
			copyOver(t, live+"-shm", backup+"-shm")

			requireUnchanged(t, backup, func() {
				want := backup + "-wal is the WAL of another archive"
				for _, o := range []Options{{}, {Exclusive: true}, {ReadOnly: true}} {
					_, err := o.Open(t.Context(), backup)
					requireError(t, err, want)
				}
				requireError(t, Backup(t.Context(), backup, newName(t), noProgress), want)
				requireError(t, Restore(t.Context(), backup, newName(t), nil), want)
			})
			must(t, os.Remove(backup+"-wal"))
			requireRows(t, backup, mixedRows(0, n))
		})
	}
}

// Open refuses a foreign log even if applying it would not resize the file. It would silently change the messages.
func TestForeignLogOfTheSameSize(t *testing.T) {
	live := newName(t)
	d := openFile(t, Options{}, live)
	mustInsert(t, d, mixedRows(1, 3))
	backup := backupOf(t, live)
	must(t, d.Checkpoint(t.Context()))
	mustDelete(t, d, mixedRows(1, 3))
	copyOver(t, live+"-wal", backup+"-wal")
	_, err := Open(t.Context(), backup)
	requireError(t, err, "is the WAL of another archive")
}

// A node that was started on a backup recovers its own log, whenever it crashes.
func TestOwnLogOfABackup(t *testing.T) {
	source := newName(t)
	mustInsert(t, openFile(t, Options{}, source), mixedRows(0, 20))
	for _, earlier := range []bool{false, true} {
		for _, reader := range []bool{false, true} { // a reader keeps the new mark from reaching the file
			t.Run(fmt.Sprintf("earlier=%v,reader=%v", earlier, reader), func(t *testing.T) {
				t.Parallel()
				name := backupOf(t, source)
				if earlier {
					execRaw(t, name, setMarkSQL(0, 0))()
				}
				endReader := func() {}
				if reader {
					tx := beginReader(t, openFile(t, Options{ReadOnly: true}, name))
					endReader = func() { must(t, tx.Rollback()) }
				}
				d := openFile(t, Options{}, name)
				requireRows(t, copyOf(t, name), mixedRows(0, 20))
				mustInsert(t, d, mixedRows(20, 101))
				if h, _ := fileHeader(t.Context(), name); (h.mark <= 0) != reader {
					t.Fatalf("the file has the mark %d", h.mark)
				}
				requireRows(t, copyOf(t, name), mixedRows(0, 121))
				endReader()
				checkpointKeepingMark(t, d)
				mustInsert(t, d, mixedRows(121, 1))
				if logHasHeader(t, name) {
					t.Fatal("the last log must lack page 1")
				}
				requireRows(t, copyOf(t, name), mixedRows(0, 122))
			})
		}
	}
}

// Open recovers the log of a killed node of an earlier release, even if that node ran on a backup.
func TestOwnLogOfAnEarlierRelease(t *testing.T) {
	name := newName(t)
	must(t, openFile(t, Options{}, name).Close())
	for _, name := range []string{name, backupOf(t, name)} {
		d := openFile(t, Options{}, name)
		unmark(t, d)
		mustInsert(t, d, mixedRows(0, 100))
		requireRows(t, copyOf(t, name), mixedRows(0, 100))
	}
}

// Open accepts the log of an earlier release that ran on a backup, and was killed before it wrote page 1.
func TestShortLogOfAnEarlierReleaseOnABackup(t *testing.T) {
	source := newName(t)
	mustInsert(t, openFile(t, Options{}, source), mixedRows(1, 3))
	name := backupOf(t, source)
	defer execRaw(t, name, "DELETE FROM messages WHERE timestamp = 3; "+recountSQL)()
	if logHasHeader(t, name) {
		t.Fatal("the log must lack page 1")
	}
	requireRows(t, copyOf(t, name), mixedRows(1, 2))
}

// An earlier release adds payloads to a backup, leaves uncommitted bytes after them, and keeps the backup's mark. Open
// must not mistake these payloads for another archive's.
func TestBackupUsedByAnEarlierRelease(t *testing.T) {
	source := newName(t)
	mustInsert(t, openFile(t, Options{}, source), mixedRows(0, 20))
	name := backupOf(t, source)
	db, err := poolWithoutLog(name)
	must(t, err)
	var h header
	must(t, db.QueryRow("SELECT * FROM pragma_application_id, pragma_user_version").Scan(&h.previousMark, &h.mark))
	must(t, db.Close())
	d := openFile(t, Options{}, name)
	mustInsert(t, d, mixedRows(20, 20))
	must(t, d.Close())
	execRaw(t, name, setMarkSQL(h.previousMark, h.mark))()
	must(t, os.Truncate(filepath.Join(PayloadDir(name), "00000001"), 1<<20))
	requireRows(t, name, mixedRows(0, 40))
}

// readLog must not return a frame torn by a power loss, since its marks say nothing about the origin of the log.
func TestTornFramesAreNotRead(t *testing.T) {
	name := newName(t)
	mustInsert(t, openFile(t, Options{}, name), mixedRows(0, 20))
	crashed := copyOf(t, name)
	log, err := os.ReadFile(crashed + "-wal")
	must(t, err)
	clear(log[logHeaderBytes+frameHeaderBytes+60:][:12]) // the marks in the first frame
	must(t, os.WriteFile(crashed+"-wal", log, 0o644))
	if logHasHeader(t, crashed) || !logHasHeader(t, name) {
		t.Error("want page 1 in the intact log only")
	}
}

// If a backup's file is put in place without its payload folder, Open refuses it and changes nothing.
func TestForeignPayloads(t *testing.T) {
	for name, change := range map[string]func(*testing.T, *Database){
		"longer segment": func(t *testing.T, d *Database) { mustInsert(t, d, mixedRows(30, 1)) },
		"more segments":  func(t *testing.T, d *Database) { mustInsert(t, d, mixedRows(30, 100)) },
		"fewer segments": func(t *testing.T, d *Database) { mustDelete(t, d, mixedRows(0, 20)) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			live := newName(t)
			d := openFile(t, Options{segmentBytes: 2 * InlineBytes}, live)
			mustInsert(t, d, mixedRows(0, 30))
			backup := backupOf(t, live)
			change(t, d)
			must(t, d.Close())
			copyOver(t, backup, live)
			requireUnchanged(t, live, func() {
				_, err := Open(t.Context(), live)
				requireError(t, err, PayloadDir(live)+" is incomplete or has the payloads of another archive")
			})
			must(t, os.RemoveAll(PayloadDir(live)))
			must(t, os.Rename(PayloadDir(backup), PayloadDir(live)))
			requireRows(t, live, mixedRows(0, 30))
		})
	}
}
