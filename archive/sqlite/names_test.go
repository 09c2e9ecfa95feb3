package sqlite

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
)

func mustLink(t *testing.T, target, link string) {
	t.Helper()
	if err := os.Symlink(target, link); err != nil {
		t.Fatal(err)
	}
}

// All paths and links to a file lead to the same payload folder, even after the working directory changes.
func TestAllPathsToAFileShareItsPayloads(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	if err := os.Mkdir("real", 0o755); err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(dir, "real", "archive.db")
	mustLink(t, "real", "dir")
	mustLink(t, "real/archive.db", "relative.db") // the target does not exist yet
	mustLink(t, "relative.db", "second.db")
	mustLink(t, name, "absolute.db")
	var rows []archive.Row
	var handles []*Database
	for i, path := range []string{
		"second.db", "relative.db", name, "real/archive.db", "real/archive.db/", "dir/archive.db", "dir/../absolute.db", "absolute.db",
	} {
		d := openFile(t, Options{}, path)
		if d.Lost() != 0 {
			t.Fatalf("%s: %d rows lost", path, d.Lost())
		}
		rows, handles = append(rows, archivetest.Numbered(uint64(i), int64(i), 10_000)), append(handles, d)
		mustInsert(t, d, rows[i:])
	}
	t.Chdir(t.TempDir())
	for _, d := range handles {
		for i, r := range rows {
			if _, err := archive.Get(t.Context(), d, r.Key.Hash); err != nil {
				t.Errorf("%s: row %d: %v", d.name, i, err)
			}
		}
	}
	if found, err := filepath.Glob(filepath.Join(dir, "*.payloads")); err != nil || len(found) > 0 {
		t.Errorf("other folders: %v, %v", found, err)
	}
}

func TestOpenRefusesUnresolvablePaths(t *testing.T) {
	dir := t.TempDir()
	mustLink(t, "loop.db", filepath.Join(dir, "loop.db"))
	mustLink(t, "missing/archive.db", filepath.Join(dir, "missing.db"))
	for _, name := range []string{"loop.db", "missing.db", "missing/archive.db"} {
		if _, err := Open(t.Context(), filepath.Join(dir, name)); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

// A power loss cannot remove an fsynced segment, so if one is missing, the disk is the wrong one or is not mounted.
// Open must fail, and delete no row.
func TestMissingSegmentIsRefused(t *testing.T) {
	name := filepath.Join(t.TempDir(), "archive.db")
	rows := tinyRows(3)
	d := openFile(t, Options{inlineBytes: 1}, name)
	mustInsert(t, d, rows[:2])
	if err := d.Checkpoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	mustInsert(t, d, rows[2:])
	aside := name + ".aside"
	if err := errors.Join(os.Rename(PayloadDir(name), aside), os.Mkdir(PayloadDir(name), 0o755)); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(t.Context(), name); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("open: %v, want %v", err, fs.ErrNotExist)
	}
	if err := errors.Join(os.Remove(PayloadDir(name)), os.Rename(aside, PayloadDir(name))); err != nil {
		t.Fatal(err)
	}
	requireNoneLost(t, name, rows)
}

// Only one handle at a time can have a file open with Exclusive. Handles without that option can still use it.
func TestExclusive(t *testing.T) {
	name := filepath.Join(t.TempDir(), "archive.db")
	o := Options{Exclusive: true}
	mustLink(t, name, name+".link")
	d := openFile(t, o, name)
	inUse := fmt.Sprintf("in use by process %d", os.Getpid())
	if _, err := o.Open(t.Context(), name+".link"); err == nil || !strings.Contains(err.Error(), inUse) {
		t.Errorf("a second time: %v", err)
	}
	mustInsert(t, openFile(t, Options{}, name), tinyRows(1))
	requireGets(t, d, tinyRows(1))
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	openFile(t, o, name)
}
