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

// mixed returns n rows. Every tenth has its payload in a segment.
func mixed(from, n int) (rows []archive.Row) {
	for i := from; i < from+n; i++ {
		size := 200
		if i%10 == 0 {
			size = InlineBytes
		}
		rows = append(rows, archivetest.Numbered(uint64(i), int64(i), size))
	}
	return rows
}

// copyOf copies the folder of an archive. Of an open archive, that is what a killed node leaves.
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

// contents returns the checksums of the files in a folder, without locks and indexes of logs.
func contents(t *testing.T, dir string) map[string]string {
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
	before := contents(t, filepath.Dir(name))
	action()
	if diff := cmp.Diff(before, contents(t, filepath.Dir(name))); diff != "" {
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

// asEarlierRelease runs statements on a file without looking at marks, and keeps it open until done is called.
func asEarlierRelease(t *testing.T, name, statements string) (done func()) {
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

// checkpointKeepingMark checkpoints as earlier releases do: the next log need not have page 1.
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

// A copy is put beside the log of a node that went on after the copy was made, and then crashed. Nothing
// that opens the copy changes it, and without the log it is whole.
func TestForeignLog(t *testing.T) {
	const n = 200
	for _, c := range []struct {
		name           string
		plain, earlier bool // the copy is by cp of the closed archive; it and the log are of an earlier release
		log            string
	}{
		{name: "backup", log: "long"},
		{name: "backup", log: "short"},
		{name: "backup", log: "whole"},
		{name: "backup of an earlier release", earlier: true, log: "long"},
		{name: "backup of an earlier release", earlier: true, log: "short"},
		{name: "backup of an earlier release", earlier: true, log: "whole"},
		{name: "plain copy", plain: true, log: "long"},
		{name: "plain copy", plain: true, log: "short"},
		{name: "plain copy", plain: true, log: "whole"},
		{name: "plain copy of an earlier release", plain: true, earlier: true, log: "long"},
		{name: "plain copy of an earlier release", plain: true, earlier: true, log: "short"},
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
			mustInsert(t, d, mixed(0, n))
			var backup string
			if c.plain {
				must(t, d.Close())
				backup, d = copyOf(t, live), open()
			} else if backup = backupOf(t, live); c.earlier {
				asEarlierRelease(t, backup, setMarkSQL(0, 0))()
			}
			mustDelete(t, d, mixed(0, n))
			mustInsert(t, d, mixed(n, 2*n))
			if c.log != "whole" { // which makes of the copy an intact archive with other messages
				checkpointKeepingMark(t, d)
				mustInsert(t, d, mixed(3*n+1, map[string]int{"short": 1, "long": 100}[c.log]))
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
			requireRows(t, backup, mixed(0, n))
		})
	}
}

// This log changes no size, and would replace the messages of the backup with no sign of damage.
func TestForeignLogOfTheSameSize(t *testing.T) {
	live := newName(t)
	d := openFile(t, Options{}, live)
	mustInsert(t, d, mixed(1, 3))
	backup := backupOf(t, live)
	must(t, d.Checkpoint(t.Context()))
	mustDelete(t, d, mixed(1, 3))
	copyOver(t, live+"-wal", backup+"-wal")
	_, err := Open(t.Context(), backup)
	requireError(t, err, "is the WAL of another archive")
}

// A node that was started on a backup recovers its own log, whenever it crashes.
func TestOwnLogOfABackup(t *testing.T) {
	source := newName(t)
	mustInsert(t, openFile(t, Options{}, source), mixed(0, 20))
	for _, earlier := range []bool{false, true} {
		for _, reader := range []bool{false, true} { // it keeps the new mark from reaching the file
			t.Run(fmt.Sprintf("earlier=%v,reader=%v", earlier, reader), func(t *testing.T) {
				t.Parallel()
				name := backupOf(t, source)
				if earlier {
					asEarlierRelease(t, name, setMarkSQL(0, 0))()
				}
				endReader := func() {}
				if reader {
					tx := beginReader(t, openFile(t, Options{ReadOnly: true}, name))
					endReader = func() { must(t, tx.Rollback()) }
				}
				d := openFile(t, Options{}, name)
				requireRows(t, copyOf(t, name), mixed(0, 20))
				mustInsert(t, d, mixed(20, 101))
				if h, _ := fileHeader(t.Context(), name); (h.mark <= 0) != reader {
					t.Fatalf("the file has the mark %d", h.mark)
				}
				requireRows(t, copyOf(t, name), mixed(0, 121))
				endReader()
				checkpointKeepingMark(t, d)
				mustInsert(t, d, mixed(121, 1))
				if logHasHeader(t, name) {
					t.Fatal("the last log must lack page 1")
				}
				requireRows(t, copyOf(t, name), mixed(0, 122))
			})
		}
	}
}

// The log that a killed node of an earlier release left is recovered, also if it ran on a backup.
func TestOwnLogOfAnEarlierRelease(t *testing.T) {
	name := newName(t)
	must(t, openFile(t, Options{}, name).Close())
	for _, name := range []string{name, backupOf(t, name)} {
		d := openFile(t, Options{}, name)
		unmark(t, d)
		mustInsert(t, d, mixed(0, 100))
		requireRows(t, copyOf(t, name), mixed(0, 100))
	}
}

// An earlier release ran on a backup, and was killed before it wrote page 1.
func TestShortLogOfAnEarlierReleaseOnABackup(t *testing.T) {
	source := newName(t)
	mustInsert(t, openFile(t, Options{}, source), mixed(1, 3))
	name := backupOf(t, source)
	defer asEarlierRelease(t, name, "DELETE FROM messages WHERE timestamp = 3; "+recountSQL)()
	if logHasHeader(t, name) {
		t.Fatal("the log must lack page 1")
	}
	requireRows(t, copyOf(t, name), mixed(1, 2))
}

// An earlier release keeps the mark of a backup while it adds payloads, and leaves a torn tail.
func TestBackupUsedByAnEarlierRelease(t *testing.T) {
	source := newName(t)
	mustInsert(t, openFile(t, Options{}, source), mixed(0, 20))
	name := backupOf(t, source)
	db, err := poolWithoutLog(name)
	must(t, err)
	var h header
	must(t, db.QueryRow("SELECT * FROM pragma_application_id, pragma_user_version").Scan(&h.previousMark, &h.mark))
	must(t, db.Close())
	d := openFile(t, Options{}, name)
	mustInsert(t, d, mixed(20, 20))
	must(t, d.Close())
	asEarlierRelease(t, name, setMarkSQL(h.previousMark, h.mark))()
	must(t, os.Truncate(filepath.Join(PayloadDir(name), "00000001"), 1<<20))
	requireRows(t, name, mixed(0, 40))
}

// A frame that a loss of power has torn says nothing about the origin of the log.
func TestTornFramesAreNotRead(t *testing.T) {
	name := newName(t)
	mustInsert(t, openFile(t, Options{}, name), mixed(0, 20))
	crashed := copyOf(t, name)
	log, err := os.ReadFile(crashed + "-wal")
	must(t, err)
	clear(log[logHeaderBytes+frameHeaderBytes+60:][:12]) // the marks in the first frame
	must(t, os.WriteFile(crashed+"-wal", log, 0o644))
	if logHasHeader(t, crashed) || !logHasHeader(t, name) {
		t.Error("want page 1 in the intact log only")
	}
}

// The file of a backup is moved into place without its folder. Neither it nor the payloads there change.
func TestForeignPayloads(t *testing.T) {
	for name, goOn := range map[string]func(*testing.T, *Database){
		"longer segment": func(t *testing.T, d *Database) { mustInsert(t, d, mixed(30, 1)) },
		"more segments":  func(t *testing.T, d *Database) { mustInsert(t, d, mixed(30, 100)) },
		"fewer segments": func(t *testing.T, d *Database) { mustDelete(t, d, mixed(0, 20)) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			live := newName(t)
			d := openFile(t, Options{segmentBytes: 2 * InlineBytes}, live)
			mustInsert(t, d, mixed(0, 30))
			backup := backupOf(t, live)
			goOn(t, d)
			must(t, d.Close())
			copyOver(t, backup, live)
			requireUnchanged(t, live, func() {
				_, err := Open(t.Context(), live)
				requireError(t, err, PayloadDir(live)+" is incomplete or has the payloads of another archive")
			})
			must(t, os.RemoveAll(PayloadDir(live)))
			must(t, os.Rename(PayloadDir(backup), PayloadDir(live)))
			requireRows(t, live, mixed(0, 30))
		})
	}
}
