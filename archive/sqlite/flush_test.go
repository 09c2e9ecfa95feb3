package sqlite

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/archive/sqlite/internal/segments"
	"github.com/msgpath/msgpath/message/pb"
)

// wait waits until no job runs, and returns the error of the last one.
func (f *flusher) wait() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.waitIdle()
	return f.jobErr
}

// fifoSegment creates a segment as a named pipe, so that Append blocks until openFIFO is called.
func fifoSegment(t *testing.T, folder, segment string) (name string) {
	t.Helper()
	name = filepath.Join(folder, segment)
	if err := syscall.Mkfifo(name, 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// openFIFO opens a named pipe for reading, which blocks until Append opens it too. It fails the test if an error
// arrives first on insertErr.
func openFIFO(t *testing.T, name string, insertErr chan error) {
	t.Helper()
	opened := make(chan error, 1)
	go func() {
		f, err := os.Open(name)
		t.Cleanup(func() { _ = f.Close() })
		opened <- err
	}()
	select {
	case err := <-opened:
		if err != nil {
			t.Fatal(err)
		}
	case err := <-insertErr:
		if err != nil {
			t.Fatalf("the insert ended: %v", err)
		}
		insertErr <- err // the insert has already succeeded; leave its result for the caller
		if err := <-opened; err != nil {
			t.Fatal(err)
		}
	}
}

// An Insert that is cancelled while it writes payloads keeps the write lock, and succeeds. Without the lock, another
// process could append at the same offset.
func TestCancelledInsertKeepsTheLock(t *testing.T) {
	name := filepath.Join(t.TempDir(), "archive.db")
	d := openFile(t, Options{inlineBytes: -1, segmentBytes: -1}, name) // payloads go to segments 2, 3, ...
	folder := PayloadDir(name)
	if err := os.Mkdir(folder, 0o755); err != nil {
		t.Fatal(err)
	}
	first, second := fifoSegment(t, folder, "00000002"), fifoSegment(t, folder, "00000003")
	var rows []archive.Row
	for i := range 2 { // empty payloads, since WriteAt fails on a pipe
		m := &pb.WakuMessage{ContentTopic: "/test/1/empty/proto", Timestamp: new(int64(i + 1))}
		rows = append(rows, archivetest.NewRow(archivetest.Topic, m))
	}
	ctx, cancel := context.WithCancel(t.Context())
	insertErr := make(chan error, 1)
	go func() { _, err := d.Insert(ctx, rows); insertErr <- err }()

	openFIFO(t, first, insertErr) // Append has begun
	cancel()
	if err := tryWriteLock(t, name); err == nil || !strings.Contains(err.Error(), "locked") {
		t.Errorf("another got the lock: %v", err)
	}
	openFIFO(t, second, insertErr)
	if err := <-insertErr; err != nil {
		t.Errorf("insert: %v", err)
	}
	if err := tryWriteLock(t, name); err != nil {
		t.Errorf("the lock afterwards: %v", err)
	}
	if err := d.segmentDir.Remove(2, 3); err != nil { // also closes the pipes
		t.Fatal(err)
	}
	for _, n := range []string{filepath.Join(folder, "00000001"), first, second} { // Close fsyncs these files
		if err := os.WriteFile(n, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// tryWriteLock takes and releases the write lock, as another process would. It waits up to 100 ms.
func tryWriteLock(t *testing.T, name string) error {
	t.Helper()
	other, err := openPool(fileURI(name), 1, url.Values{"_txlock": {"immediate"}, "_busy_timeout": {"100"}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = other.Close() }()
	tx, err := other.BeginTx(t.Context(), nil)
	if err != nil {
		return err
	}
	return tx.Rollback()
}

func TestCancelledInsertWritesNothing(t *testing.T) {
	name := filepath.Join(t.TempDir(), "archive.db")
	d := openFile(t, Options{inlineBytes: 1}, name)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	b := batch{Database: d, runs: []payloadRun{{at: segments.Place{Segment: 1}, payloads: [][]byte{{1}}}}}
	if err := b.writePayloads(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("write: %v, want %v", err, context.Canceled)
	}
	if _, err := os.Stat(PayloadDir(name)); err == nil {
		t.Error("something was written")
	}
}

// Checkpoint fails if a reader other than its handle's queries keeps it from moving the whole WAL into the file. A
// background (PASSIVE) checkpoint moves what it can, and succeeds.
func TestCheckpointOfALogInUse(t *testing.T) {
	name := filepath.Join(t.TempDir(), "archive.db")
	d := openFile(t, Options{inlineBytes: 1, pragmas: []string{"busy_timeout(1)"}}, name)
	rows := tinyRows(2)
	mustInsert(t, d, rows[:1])
	reader := beginReader(t, d)
	mustInsert(t, d, rows[1:])
	if err := d.Checkpoint(t.Context()); err == nil || !strings.Contains(err.Error(), "in use") {
		t.Errorf("checkpoint: %v, want that the WAL is in use", err)
	}
	if err := d.flush(t.Context(), "PASSIVE"); err != nil {
		t.Errorf("flush: %v", err)
	}
	if err := reader.Rollback(); err != nil {
		t.Fatal(err)
	}
	if err := d.Checkpoint(t.Context()); err != nil {
		t.Error(err)
	}
}

// beginReader begins a transaction that reads the messages as they are now.
func beginReader(t *testing.T, d *Database) *sql.Tx {
	t.Helper()
	reader, err := d.reader.BeginTx(t.Context(), &sql.TxOptions{ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	if err := reader.QueryRow("SELECT count(*) FROM messages").Scan(new(int)); err != nil {
		t.Fatal(err)
	}
	return reader
}

// The WAL stays bounded under continuous small inserts. It grows while a reader is open, and is truncated afterwards.
func TestLogIsBounded(t *testing.T) {
	name := filepath.Join(t.TempDir(), "archive.db")
	d := openFile(t, Options{checkpointBytes: 50 * pageBytes, logBytes: 100 * pageBytes}, name)
	rows := uint64(0)
	insert := func(n int) (pages int64) {
		for range n {
			mustInsert(t, d, []archive.Row{archivetest.Numbered(rows, int64(rows), 8)})
			rows++
		}
		info, err := os.Stat(name + "-wal")
		if err != nil {
			t.Fatal(err)
		}
		return info.Size() / pageBytes
	}
	if n := insert(1000); n > 600 {
		t.Errorf("log: %d pages, want at most 600", n)
	}
	reader := beginReader(t, d)
	if n := insert(500); n < 1000 {
		t.Errorf("log beside a reader: %d pages, want 1000 at least", n)
	}
	if err := reader.Rollback(); err != nil {
		t.Fatal(err)
	}
	if n := insert(500); n > 600 {
		t.Errorf("log after the reader: %d pages, want at most 600", n)
	}
}

// Checkpoint must wait for another connection's checkpoint, because SQLite itself does not.
func TestCheckpointWaitsForAnotherCheckpoint(t *testing.T) {
	name := filepath.Join(t.TempDir(), "archive.db")
	d, other := openFile(t, Options{inlineBytes: 1}, name), openFile(t, Options{inlineBytes: 1}, name)
	mustInsert(t, d, tinyRows(1))
	reader := beginReader(t, d)
	end := make(chan error, 1)
	go func() { end <- other.Checkpoint(t.Context()) }() // waits for the reader
	for pages := 0; pages >= 0; {                        // pages is -1 once the other checkpoint runs
		if err := d.checkpointer.QueryRow("PRAGMA wal_checkpoint(PASSIVE)").Scan(new(int), &pages, new(int)); err != nil {
			t.Fatal(err)
		}
	}
	time.AfterFunc(50*time.Millisecond, func() { _ = reader.Rollback() })
	if err := errors.Join(d.Checkpoint(t.Context()), <-end); err != nil {
		t.Error(err)
	}
}

// Here the flusher starts an fsync after 10 bytes and a checkpoint after 30. Bytes that are written during a job stay
// pending, and so do the bytes of a failed job.
func TestFlushInParts(t *testing.T) {
	var f flusher
	var got []string
	step := func(n int64, jobErr error) {
		next, begun := f.addWritten(n, 10, 30)
		got = append(got, fmt.Sprint(begun, next == checkpoint))
		if begun {
			f.finish(jobErr)
		}
	}
	step(9, nil)
	step(1, nil)  // 10 bytes in all: starts an fsync
	step(19, nil) // 29 bytes: starts an fsync
	if next, begun := f.addWritten(30, 10, 30); !begun || next != checkpoint {
		t.Fatal("no flush began after 59 bytes")
	}
	step(25, nil) // during the checkpoint
	f.finish(errors.New("for a while"))
	step(1, nil) // 85 bytes: starts nothing, since retries are left to the timer
	if err := f.wait(); err == nil || err.Error() != "for a while" {
		t.Errorf("got %v, want the error of the flush", err)
	}
	if f.pendingBytes != [3]int64{56, 85, 85} {
		t.Errorf("%d bytes are due", f.pendingBytes)
	}
	f.start(checkpoint)
	f.finish(nil)
	step(29, nil) // starts an fsync
	if next, begun := f.addWritten(1, 30, 30); !begun || next != checkpoint {
		t.Error("small rows behind 29 bytes of large ones began no flush at 30")
	}
	f.finish(nil)
	want := []string{"false false", "true false", "true false", "false false", "false false", "true false"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A background fsync starts after every partBytes of payloads, unless they are inline or SyncEach has fsynced them.
func TestBackgroundFsyncAfterPartBytes(t *testing.T) {
	for name, c := range map[string]struct {
		o    Options
		want bool // true if no background fsync should start
	}{
		"large":                   {Options{inlineBytes: 1, partBytes: 8}, false},
		"small":                   {Options{inlineBytes: 100, partBytes: 8}, true},
		"synchronised at inserts": {Options{inlineBytes: 1, partBytes: 8, Sync: SyncEach}, true},
	} {
		t.Run(name, func(t *testing.T) {
			d := openFile(t, c.o, filepath.Join(t.TempDir(), "archive.db"))
			mustInsert(t, d, tinyRows(1))
			if err := d.flusher.wait(); err != nil || d.flusher.pendingBytes[syncLastSegment] > 0 != c.want {
				t.Errorf("%d bytes are pending, want some: %v (%v)", d.flusher.pendingBytes[syncLastSegment], c.want, err)
			}
		})
	}
}

func TestCheckpointAfterAFailedFlush(t *testing.T) {
	name := filepath.Join(t.TempDir(), "archive.db")
	d := openFile(t, Options{inlineBytes: 1}, name)
	rows := tinyRows(2)
	mustInsert(t, d, rows[:1])
	d.flusher.start(checkpoint)
	d.flusher.finish(errors.New("for a while"))
	if err := d.Checkpoint(t.Context()); err != nil {
		t.Errorf("checkpoint: %v", err)
	}
	if p, err := readSyncedPlace(t.Context(), d.reader); err != nil || p.Offset != 8 {
		t.Errorf("synchronised to %+v, %v", p, err)
	}
	mustInsert(t, d, rows[1:])
}
