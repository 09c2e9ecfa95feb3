package sqlite

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/message"
)

// requireIntact fails if a message, page or index of d is damaged. It returns the keys of d.
func requireIntact(t *testing.T, d *Database) (keys map[message.Key]bool) {
	t.Helper()
	damaged, err := archive.Verify(t.Context(), d, func(int64) {})
	if err != nil || len(damaged) > 0 {
		t.Fatalf("damaged: %v, %v", damaged, err)
	}
	if findings, err := d.Check(t.Context()); err != nil || len(findings) > 0 {
		t.Fatalf("the file: %q, %v", findings, err)
	}
	keys = make(map[message.Key]bool)
	for k, err := range archive.Keys(t.Context(), d) {
		if err != nil {
			t.Fatal(err)
		}
		keys[k] = true
	}
	return keys
}

// Backup runs during inserts and deletes, which remove whole segments (payload files). Each copy must accept inserts,
// and have every message that was stored before the backup and not deleted during it.
func TestBackupUnderLoad(t *testing.T) {
	t.Parallel()
	const copies, batch, kept = 8, 8, 400
	dir := t.TempDir()
	o := smallLimits
	o.inlineBytes, o.segmentBytes = 2000, 50_000
	d := openFile(t, o, filepath.Join(dir, "archive.db"))

	var mu sync.Mutex
	var stored []archive.Row // ascending
	var loadErr error
	began, end := make(chan struct{}), make(chan struct{})
	var load sync.WaitGroup
	load.Go(func() {
		for n := 0; ; n += batch {
			select {
			case <-end:
				return
			default:
			}
			var rows []archive.Row
			for i := n; i < n+batch; i++ {
				rows = append(rows, archivetest.Numbered(uint64(i), int64(i), 100+i%3*4000))
			}
			_, err := d.Insert(context.Background(), rows)
			mu.Lock()
			stored = append(stored, rows...)
			excess := stored[:max(0, len(stored)-kept)]
			stored = stored[len(excess):]
			mu.Unlock()
			if err == nil && len(excess) > 0 {
				err = d.Delete(context.Background(), keysOf(excess))
			}
			if loadErr = errors.Join(loadErr, err); loadErr != nil {
				return
			}
			if n == kept {
				close(began)
			}
		}
	})
	<-began
	for i := range copies {
		mu.Lock()
		before := slices.Clone(stored)
		mu.Unlock()
		to := filepath.Join(dir, "copy", string(rune('a'+i)), "archive.db")
		if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := Backup(t.Context(), d.name, to, func(done, total int64) {
			if done > total {
				t.Errorf("%d of %d bytes", done, total)
			}
		}); err != nil {
			t.Fatal(err)
		}
		mu.Lock()
		oldest := stored[0].Key
		mu.Unlock()
		c := openFile(t, o, to)
		keys := requireIntact(t, c)
		for _, r := range before {
			if !keys[r.Key] && r.Key.Compare(oldest) >= 0 {
				t.Errorf("copy %d has not %v, which was stored before", i, r.Key)
			}
		}
		if size, err := c.Size(t.Context()); err != nil || size.Messages != int64(len(keys)) {
			t.Errorf("copy %d says that it has %d messages, and has %d; %v", i, size.Messages, len(keys), err)
		}
		mustInsert(t, c, []archive.Row{archivetest.Numbered(1<<40, 1<<40, 5000)})
		requireIntact(t, c)
	}
	close(end)
	load.Wait()
	if loadErr != nil {
		t.Error(loadErr)
	}
}

// If a Delete removes segments or frees payloads before Backup has copied them, the copy lacks only the deleted rows.
func TestBackupDuringDeletions(t *testing.T) {
	name, to := filepath.Join(t.TempDir(), "archive.db"), filepath.Join(t.TempDir(), "copy.db")
	d := openFile(t, tinyLimits, name)
	rows := tinyRows(30)
	mustInsert(t, d, rows)
	var gone, left []archive.Row
	for i, r := range rows {
		if i < 10 || i%2 == 0 {
			gone = append(gone, r)
		} else {
			left = append(left, r)
		}
	}
	deleted := false
	if err := Backup(t.Context(), name, to, func(int64, int64) {
		if !deleted {
			deleted = true
			mustDelete(t, d, gone)
		}
	}); err != nil {
		t.Fatal(err)
	}
	keys := requireIntact(t, openFile(t, tinyLimits, to))
	for _, r := range left {
		if !keys[r.Key] {
			t.Errorf("the copy has not %v", r.Key)
		}
	}
	if len(keys) != len(left) {
		t.Errorf("the copy has %d messages, want %d", len(keys), len(left))
	}
}

// A Backup that fails, or is cancelled at any step, leaves no files. Backup does not overwrite an existing file.
func TestBackupLeavesNoHalfCopy(t *testing.T) {
	name := filepath.Join(t.TempDir(), "archive.db")
	d := openFile(t, Options{inlineBytes: 1, segmentBytes: 500}, name)
	mustInsert(t, d, tinyRows(100))
	for steps := 1; ; steps++ {
		dir := t.TempDir()
		ctx, cancel := context.WithCancel(t.Context())
		left := steps
		err := Backup(ctx, name, filepath.Join(dir, "copy.db"), func(int64, int64) {
			if left--; left == 0 {
				cancel()
			}
		})
		cancel()
		files, _ := os.ReadDir(dir)
		if left > 0 && err == nil && len(files) == 2 { // Backup finished before the cancellation
			if steps < 3 {
				t.Errorf("cancelled %d times only", steps-1)
			}
			break
		}
		if !errors.Is(err, context.Canceled) || len(files) > 0 {
			t.Fatalf("cancelled at step %d: %v, left %v", steps, err, files)
		}
	}
	for _, taken := range []string{"copy.db", "copy.db.payloads"} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, taken), []byte("mine"), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := Backup(t.Context(), name, filepath.Join(dir, "copy.db"), func(int64, int64) {}); !errors.Is(err, fs.ErrExist) {
			t.Errorf("over %s: %v", taken, err)
		}
		if data, err := os.ReadFile(filepath.Join(dir, taken)); err != nil || string(data) != "mine" {
			t.Errorf("%s is now %q, %v", taken, data, err)
		}
	}
	dir := t.TempDir()
	if err := Backup(t.Context(), filepath.Join(dir, "none.db"), filepath.Join(dir, "copy.db"), func(int64, int64) {}); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("of no file: %v", err)
	}
	if files, _ := os.ReadDir(dir); len(files) > 0 {
		t.Errorf("a backup of no file left %v", files)
	}
}

// Neither Backup nor verifying with Options.ReadOnly changes an archive that no node uses. ReadOnly refuses inserts.
func TestReadOnly(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, "archive.db")
	d, err := smallLimits.Open(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	rows := tinyRows(10)
	mustInsert(t, d, rows)
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	before, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	r, err := Options{ReadOnly: true}.Open(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	if keys := requireIntact(t, r); len(keys) != len(rows) {
		t.Errorf("%d messages, want %d", len(keys), len(rows))
	}
	if _, err := r.Insert(t.Context(), tinyRows(20)); err == nil {
		t.Error("it stores messages")
	}
	if err := r.Close(); err != nil {
		t.Error(err)
	}
	requireRows(t, backupOf(t, name), rows)
	if after, err := os.ReadFile(name); err != nil || !slices.Equal(before, after) {
		t.Errorf("the file has changed; %v", err)
	}
	if log, err := os.ReadFile(name + "-wal"); len(log) > 0 {
		t.Errorf("it left a log of %d bytes, %v", len(log), err)
	}
}
