package sqlite

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// crashedWithBackup returns an archive of 60 messages as a killed node left it, and a backup of its first 30.
func crashedWithBackup(t *testing.T) (file, backup string) {
	t.Helper()
	live := newName(t)
	d := openFile(t, Options{Exclusive: true}, live)
	mustInsert(t, d, mixedRows(0, 30))
	backup = backupOf(t, live)
	mustInsert(t, d, mixedRows(30, 30))
	return copyOf(t, live), backup
}

func listDir(t *testing.T, dir string) (all []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	must(t, err)
	for _, e := range entries {
		all = append(all, e.Name())
	}
	return all
}

func TestRestore(t *testing.T) {
	t.Parallel()
	file, backup := crashedWithBackup(t)
	must(t, os.Chmod(file, 0o640))
	var restored Restored
	var done, total int64
	requireUnchanged(t, backup, func() {
		var err error
		restored, err = Options{}.Restore(t.Context(), backup, file, func(d, all int64) {
			if d < done || d > all {
				t.Errorf("progress %d of %d after %d", d, all, done)
			}
			done, total = d, all
		})
		must(t, err)
	})
	if want := (Restored{30, file + ".replaced-1"}); restored != want || done != total || done == 0 {
		t.Errorf("%+v after %d of %d bytes, want %+v", restored, done, total, want)
	}
	for dir, want := range map[string][]string{
		filepath.Dir(backup): {"relay.db", "relay.db.payloads"},
		filepath.Dir(file):   {"relay.db", "relay.db.lock", "relay.db.payloads", "relay.db.replaced-1"},
		restored.Replaced:    {"relay.db", "relay.db-shm", "relay.db-wal", "relay.db.payloads"},
	} {
		if diff := cmp.Diff(want, listDir(t, dir)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", dir, diff)
		}
	}
	for name, want := range map[string]fs.FileMode{file: 0o640, PayloadDir(file): 0o750} {
		if info, err := os.Stat(name); err != nil || info.Mode().Perm() != want {
			t.Errorf("%s: %v, %v, want mode %v", name, info.Mode(), err, want)
		}
	}
	requireRows(t, file, mixedRows(0, 30))

	// The former archive, whose messages are in its log, can be restored in turn.
	must(t, Restore(t.Context(), filepath.Join(restored.Replaced, "relay.db"), file, nil))
	requireRows(t, file, mixedRows(0, 60))
	requireRows(t, filepath.Join(file+".replaced-2", "relay.db"), mixedRows(0, 30))
}

// Restore follows symbolic links, even to an archive that does not exist yet.
func TestRestoreThroughLinks(t *testing.T) {
	t.Parallel()
	_, backup := crashedWithBackup(t)
	file, toFile, toBackup := newName(t), newName(t), newName(t)
	must(t, errors.Join(os.Symlink(file, toFile), os.Symlink(backup, toBackup)))
	restored, err := Options{}.Restore(t.Context(), toBackup, toFile, nil)
	if err != nil || restored.Replaced != "" || len(listDir(t, filepath.Dir(toFile))) != 1 {
		t.Fatalf("%+v, %v; beside the link: %v", restored, err, listDir(t, filepath.Dir(toFile)))
	}
	requireRows(t, file, mixedRows(0, 30))
}

func TestRestoreRefuses(t *testing.T) {
	file, backup := crashedWithBackup(t)
	overwrite := func(t *testing.T, name string, offset int64) {
		f, err := os.OpenFile(name, os.O_WRONLY, 0)
		must(t, err)
		_, err = f.WriteAt([]byte("scratch"), offset)
		must(t, errors.Join(err, f.Close()))
	}
	segment := func(name string) string { return filepath.Join(PayloadDir(name), "00000001") }
	for _, c := range []struct {
		name, want string
		prepare    func(t *testing.T, file, backup string)
	}{
		{"running node", "stop that node first", func(t *testing.T, file, _ string) { openFile(t, Options{Exclusive: true}, file) }},
		{"node on the backup", "uses the backup as its archive", func(t *testing.T, _, backup string) { openFile(t, Options{Exclusive: true}, backup) }},
		{"no backup", "no such file", func(t *testing.T, _, backup string) { must(t, os.Remove(backup)) }},
		{"empty file", "not an archive", func(t *testing.T, _, backup string) { must(t, os.Truncate(backup, 0)) }},
		{"half a file", "not an archive, or is corrupt", func(t *testing.T, _, backup string) { must(t, os.Truncate(backup, 5*pageBytes)) }},
		{"no database", "not an archive", func(t *testing.T, _, backup string) { overwrite(t, backup, 0) }},
		{"no payloads", "moved without them", func(t *testing.T, _, backup string) { must(t, os.RemoveAll(PayloadDir(backup))) }},
		{"half the payloads", "is incomplete", func(t *testing.T, _, backup string) { must(t, os.Truncate(segment(backup), 5000)) }},
		{"damaged payload", "1 of the 30 messages", func(t *testing.T, _, backup string) { overwrite(t, segment(backup), 100) }},
		{"damaged row", "1 of the 30 messages", func(t *testing.T, _, backup string) {
			execRaw(t, backup, "UPDATE messages SET version = 77 WHERE rowid = 2")()
		}},
		{"damaged index", "the file of the backup is corrupt", func(t *testing.T, _, backup string) {
			execRaw(t, backup, `PRAGMA writable_schema = ON; UPDATE sqlite_schema SET sql = replace(sql, '1, 8', '2, 8')`)()
		}},
		{"newer release", "use the newer release", func(t *testing.T, _, backup string) {
			execRaw(t, backup, "UPDATE goose_db_version SET version_id = 99")()
		}},
		{"link to the archive", "the same file", func(t *testing.T, file, backup string) {
			must(t, errors.Join(os.Remove(backup), os.Symlink(file, backup)))
		}},
		{"hard link", "the same file", func(t *testing.T, file, backup string) {
			must(t, errors.Join(os.Remove(backup), os.Link(file, backup)))
		}},
		{"folder", "is not a file", func(t *testing.T, _, backup string) {
			must(t, errors.Join(os.Remove(backup), os.Mkdir(backup, 0o755)))
		}},
		{"linked payloads", "is a symbolic link", func(t *testing.T, file, _ string) {
			must(t, errors.Join(os.Rename(PayloadDir(file), file+".elsewhere"), os.Symlink(file+".elsewhere", PayloadDir(file))))
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			file, backup := copyOf(t, file), copyOf(t, backup)
			c.prepare(t, file, backup)
			requireUnchanged(t, file, func() {
				requireUnchanged(t, backup, func() { requireError(t, Restore(t.Context(), backup, file, nil), c.want) })
			})
		})
	}
}

func TestRestoreCancelled(t *testing.T) {
	t.Parallel()
	file, backup := crashedWithBackup(t)
	for step := 1; step <= 4; step++ { // progress calls: file copied, segment copied, messages verified, done
		ctx, cancel := context.WithCancel(t.Context())
		left := step
		requireUnchanged(t, file, func() {
			err := Restore(ctx, backup, file, func(int64, int64) {
				if left--; left == 0 {
					cancel()
				}
			})
			if !errors.Is(err, context.Canceled) {
				t.Fatalf("cancelled at step %d: %v", step, err)
			}
		})
		cancel()
	}
}

// restoreRenames is how many renames Restore needs to replace an archive that has a WAL.
const restoreRenames = 7

func restoreWith(ctx context.Context, backup, file string, progress func(int64, int64), rename func(from, to string) error) error {
	r := restoration{options: Options{}.withDefaults(), copier: copier{progress: progress}, rename: rename}
	_, err := r.run(ctx, backup, file)
	return err
}

// Whichever rename fails, the former archive is back in its place.
func TestRestoreFailsToMove(t *testing.T) {
	t.Parallel()
	file, backup := crashedWithBackup(t)
	for failing := 1; failing <= restoreRenames; failing++ {
		left := failing
		requireUnchanged(t, file, func() {
			err := restoreWith(t.Context(), backup, file, noProgress, func(from, to string) error {
				if left--; left == 0 {
					return syscall.ENOSPC
				}
				return os.Rename(from, to)
			})
			if !errors.Is(err, syscall.ENOSPC) {
				t.Fatalf("rename %d failed: %v", failing, err)
			}
		})
	}
	requireRows(t, file, mixedRows(0, 60))
}

// A restore is killed at each of its steps. A node then starts on the former archive, or is refused until the
// restore is run again. No file of the former archive is lost.
func TestRestoreKilled(t *testing.T) {
	file, backup := crashedWithBackup(t)
	former := checksums(t, filepath.Dir(file))
	var copying, moving []string
	must(t, restoreWith(t.Context(), backup, file,
		func(int64, int64) { copying = append(copying, copyOf(t, file)) },
		func(from, to string) error { moving = append(moving, copyOf(t, file)); return os.Rename(from, to) }))
	if len(copying) < 3 || len(moving) != restoreRenames {
		t.Fatalf("killed %d times while copying and %d times while moving", len(copying), len(moving))
	}
	restoreAgain := func(t *testing.T, killed string) {
		restored, err := Options{}.Restore(t.Context(), backup, killed, nil)
		must(t, err)
		if !holdsAll(t, restored.Replaced, former) {
			t.Errorf("%s lacks files of the former archive", restored.Replaced)
		}
		requireRows(t, killed, mixedRows(0, 30))
		requireRows(t, filepath.Join(restored.Replaced, "relay.db"), mixedRows(0, 60))
	}
	for _, killed := range copying {
		t.Run("copying", func(t *testing.T) {
			t.Parallel()
			requireRows(t, copyOf(t, killed), mixedRows(0, 60))
			restoreAgain(t, killed)
		})
	}
	for _, killed := range moving {
		t.Run("moving", func(t *testing.T) {
			t.Parallel()
			requireUnchanged(t, killed, func() {
				for _, o := range []Options{{Exclusive: true}, {ReadOnly: true}} {
					_, err := o.Open(t.Context(), killed)
					requireError(t, err, "run relaynode restore again")
				}
			})
			restoreAgain(t, killed)
		})
	}
}

// Backup must fail if Restore replaces the archive meanwhile: it could copy the old rows and the new payloads.
func TestBackupDuringRestore(t *testing.T) {
	t.Parallel()
	file, backup := crashedWithBackup(t)
	replaced := false
	err := Backup(t.Context(), file, newName(t), func(int64, int64) {
		if !replaced {
			replaced = true
			must(t, Restore(t.Context(), backup, file, nil))
		}
	})
	requireError(t, err, "replaced meanwhile")
	requireRows(t, file, mixedRows(0, 30))
}

// holdsAll reports whether each checksum in want matches some file under dir.
func holdsAll(t *testing.T, dir string, want map[string]string) bool {
	t.Helper()
	missing := maps.Clone(want)
	for _, sum := range checksums(t, dir) {
		maps.DeleteFunc(missing, func(_, wanted string) bool { return wanted == sum })
	}
	return len(missing) == 0
}
