package sqlite

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/archive/sqlite/internal/segments"
	"github.com/msgpath/msgpath/internal/testutil"
)

// smallLimits puts each payload into a segment, keeps segments short, and makes checkpoints frequent.
var smallLimits = Options{inlineBytes: 1, segmentBytes: 5000, checkpointBytes: 100_000}

func openFile(t *testing.T, o Options, name string) *Database {
	t.Helper()
	d, err := o.Open(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	})
	return d
}

// skipIfShort skips a long single-goroutine test under -short, which is set for runs with the race detector.
func skipIfShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("one goroutine does the same over and over")
	}
}

func TestSmallSegments(t *testing.T) {
	t.Parallel()
	archivetest.Exercise(t, func(t *testing.T) archive.Backend {
		return openFile(t, smallLimits, filepath.Join(testutil.MemoryDir(t), "archive.db"))
	})
}

func TestSmallSegmentsInMemory(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	archivetest.Exercise(t, func(t *testing.T) archive.Backend { return openFile(t, smallLimits, Memory) })
}

// Each row gets its own payload back, even after a refused batch and a batch with duplicates. The payloads have equal
// lengths, so that the length check cannot detect a mix-up.
func TestPayloadsInMemory(t *testing.T) {
	d := openFile(t, Options{inlineBytes: 1, segmentBytes: 100}, Memory)
	refuseInsert(t, d, 13)
	var rows []archive.Row
	for i := range uint64(40) {
		rows = append(rows, archivetest.Numbered(i, int64(i), 32))
	}
	mustInsert(t, d, rows[:10])
	if _, err := d.Insert(t.Context(), rows[10:20]); err == nil {
		t.Fatal("no error")
	}
	mustInsert(t, d, rows[20:30])
	if fresh, err := d.Insert(t.Context(), rows[25:]); err != nil || !slices.Equal(fresh, append(make([]bool, 5), slices.Repeat([]bool{true}, 10)...)) {
		t.Fatalf("insert: %v, %v", fresh, err)
	}
	requireGets(t, d, slices.Concat(rows[:10], rows[20:]))
	if want := (segments.Place{Segment: 8, Offset: 64}); d.nextPlace != want { // 4 payloads per segment
		t.Errorf("the next payload goes to %+v, want %+v", d.nextPlace, want)
	}
}

// refuseInsert makes the insert of a row with timestamp fail.
func refuseInsert(t *testing.T, d *Database, timestamp int) {
	t.Helper()
	if _, err := d.writer.ExecContext(t.Context(), fmt.Sprintf(`CREATE TRIGGER refuse BEFORE INSERT ON messages
		WHEN NEW.timestamp = %d BEGIN SELECT RAISE(ABORT, 'it is refused'); END`, timestamp)); err != nil {
		t.Fatal(err)
	}
}

func TestSyncEach(t *testing.T) {
	testutil.Slow(t)
	skipIfShort(t)
	t.Parallel()
	o := smallLimits
	o.Sync = SyncEach
	archivetest.Exercise(t, func(t *testing.T) archive.Backend {
		return openFile(t, o, filepath.Join(testutil.MemoryDir(t), "archive.db"))
	})
}

// tinyRows returns rows with payloads of 8 to 8+n-1 bytes.
func tinyRows(n int) (rows []archive.Row) {
	for i := range n {
		rows = append(rows, archivetest.Numbered(uint64(i), int64(i), 8+i))
	}
	return rows
}

func mustInsert(t *testing.T, d *Database, rows []archive.Row) {
	t.Helper()
	if fresh, err := d.Insert(t.Context(), rows); err != nil || slices.Contains(fresh, false) {
		t.Fatalf("insert: %v, %v", fresh, err)
	}
}

// crashedCopy copies an open archive's file and WAL, as a crash leaves them. payloads becomes the copy's only segment.
func crashedCopy(t *testing.T, from string, payloads []byte) (to string) {
	t.Helper()
	to = filepath.Join(testutil.MemoryDir(t), "archive.db")
	for _, suffix := range []string{"", "-wal"} {
		data, err := os.ReadFile(from + suffix)
		if err == nil {
			err = os.WriteFile(to+suffix, data, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Mkdir(PayloadDir(to), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(PayloadDir(to), "00000001"), payloads, 0o600); err != nil {
		t.Fatal(err)
	}
	return to
}

// requireRecovered opens a file after a crash. It checks that rows[i] has survived if intact(i) and is gone otherwise,
// and that all rows can be inserted again.
func requireRecovered(t *testing.T, name string, rows []archive.Row, intact func(i int) bool) {
	t.Helper()
	d, err := Options{inlineBytes: 1}.Open(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	lost := 0
	for i, r := range rows {
		got, err := archive.Get(t.Context(), d, r.Key.Hash)
		switch {
		case !intact(i):
			lost++
			if !errors.Is(err, archive.ErrNotFound) {
				t.Fatalf("row %d, whose payload is damaged: %v, want %v", i, err, archive.ErrNotFound)
			}
		case err != nil || string(got.Message.GetPayload()) != string(r.Message.GetPayload()):
			t.Fatalf("row %d, whose payload is intact: %v", i, err)
		}
	}
	if d.Lost() != lost {
		t.Fatalf("says that it lost %d rows, want %d", d.Lost(), lost)
	}
	if _, err := d.Insert(t.Context(), rows); err != nil {
		t.Fatal(err)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	requireNoneLost(t, name, rows)
}

func requireGets(t *testing.T, d *Database, rows []archive.Row) {
	t.Helper()
	for i, r := range rows {
		if got, err := archive.Get(t.Context(), d, r.Key.Hash); err != nil || string(got.Message.GetPayload()) != string(r.Message.GetPayload()) {
			t.Fatalf("row %d afterwards: %v", i, err)
		}
	}
}

func requireNoneLost(t *testing.T, name string, rows []archive.Row) {
	t.Helper()
	d, err := Open(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = d.Close() }()
	requireGets(t, d, rows)
	if d.Lost() != 0 {
		t.Fatalf("lost %d rows afterwards", d.Lost())
	}
}

// unsyncedFile returns an archive that is still open, its rows, and the content of its only segment.
func unsyncedFile(t *testing.T) (name string, rows []archive.Row, payloads []byte) {
	t.Helper()
	name = filepath.Join(t.TempDir(), "archive.db")
	rows = tinyRows(4)
	d := openFile(t, Options{inlineBytes: 1}, name)
	for at := 0; at < len(rows); at += 2 {
		mustInsert(t, d, rows[at:at+2])
	}
	payloads, err := os.ReadFile(filepath.Join(PayloadDir(name), "00000001"))
	if err != nil {
		t.Fatal(err)
	}
	return name, rows, payloads
}

// After a power loss, Open drops exactly the rows with incomplete payloads. The segment is truncated at every length.
// Each length is also tried with a zeroed tail, as when the file size reached the disk but the data did not.
func TestPayloadsTornAtEveryLength(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	name, rows, payloads := unsyncedFile(t)
	for n := range len(payloads) + 1 {
		end := 0
		intact := func(i int) bool {
			end = 0
			for _, r := range rows[:i+1] {
				end += len(r.Message.GetPayload())
			}
			return end <= n
		}
		requireRecovered(t, crashedCopy(t, name, payloads[:n]), rows, intact)

		zeros := slices.Concat(payloads[:n], make([]byte, len(payloads)-n))
		requireRecovered(t, crashedCopy(t, name, zeros), rows, func(i int) bool {
			intact(i)
			return string(zeros[end-8-i:end]) == string(rows[i].Message.GetPayload())
		})
	}
}

// For any payload byte that did not reach the disk, Open drops that payload's row and no other.
func TestEveryDamagedByteIsSeen(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	name, rows, payloads := unsyncedFile(t)
	for at := range payloads {
		damaged := slices.Clone(payloads)
		damaged[at] ^= 0x80
		start := 0
		requireRecovered(t, crashedCopy(t, name, damaged), rows, func(i int) bool {
			start = 0
			for _, r := range rows[:i] {
				start += len(r.Message.GetPayload())
			}
			return at < start || at >= start+len(rows[i].Message.GetPayload())
		})
	}
}

// If power is lost after payloads reached the disk but before their rows did, Open truncates these payloads, both in
// the last segment and in a newly begun one.
func TestTornTailsAreCutOff(t *testing.T) {
	name, rows, payloads := unsyncedFile(t)
	to := crashedCopy(t, name, append(slices.Clone(payloads), "of a batch that was not committed"...))
	next := filepath.Join(PayloadDir(to), "00000002")
	if err := os.WriteFile(next, []byte("of the same batch"), 0o600); err != nil {
		t.Fatal(err)
	}
	requireRecovered(t, to, rows, func(int) bool { return true })
	for file, want := range map[string]int{filepath.Join(PayloadDir(to), "00000001"): len(payloads), next: 0} {
		if info, err := os.Stat(file); err != nil || info.Size() != int64(want) {
			t.Errorf("%s: %v, %v, want %d bytes", file, info, err, want)
		}
	}
}

// Open does not verify fsynced payloads, which a crash cannot damage. Select reports damage to them.
func TestSelectReportsDamageToFsyncedPayloads(t *testing.T) {
	name := filepath.Join(t.TempDir(), "archive.db")
	rows := tinyRows(2)
	d := openFile(t, Options{inlineBytes: 1}, name)
	mustInsert(t, d, rows)
	if err := d.Checkpoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(filepath.Join(PayloadDir(name), "00000001"), 8); err != nil {
		t.Fatal(err)
	}
	d = openFile(t, Options{inlineBytes: 1}, name)
	if _, err := archive.Get(t.Context(), d, rows[0].Key.Hash); err != nil || d.Lost() != 0 {
		t.Fatalf("the whole payload: %v; %d lost", err, d.Lost())
	}
	if got, err := d.Select(t.Context(), archive.Selection{Data: true, Limit: 2}); err != nil || got[0].Damaged || !got[1].Damaged || got[1].Key != rows[1].Key {
		t.Fatalf("got %v, %v, want the second one damaged", got, err)
	}
}

// A batch that was rolled back leaves bytes that the next one writes over.
func TestRolledBackPayloadsAreWrittenOver(t *testing.T) {
	name := filepath.Join(t.TempDir(), "archive.db")
	d := openFile(t, smallLimits, name)
	refuseInsert(t, d, 3)
	rows := tinyRows(6)
	if _, err := d.Insert(t.Context(), rows); err == nil {
		t.Fatal("no error")
	}
	// Payloads are written after the rows, so it takes a failed COMMIT to leave any in the segment.
	_, err := d.writer.Exec(`PRAGMA foreign_keys = ON;
		CREATE TABLE bad (id INTEGER PRIMARY KEY, parent REFERENCES bad DEFERRABLE INITIALLY DEFERRED);
		CREATE TRIGGER fail AFTER INSERT ON messages WHEN NEW.timestamp = 99 BEGIN INSERT INTO bad VALUES (1, 2); END`)
	must(t, err)
	_, err = d.Insert(t.Context(), []archive.Row{archivetest.Numbered(99, 99, 20)})
	requireError(t, err, "FOREIGN KEY")
	if sizes, err := d.segmentDir.Sizes(); err != nil || sizes[1] != 20 {
		t.Fatalf("segment sizes after the rollback: %v, %v, want 20 bytes", sizes, err)
	}
	rows = slices.Delete(rows, 3, 4)
	mustInsert(t, d, rows)
	requireNoneLost(t, name, rows)
	info, err := os.Stat(filepath.Join(PayloadDir(name), "00000001"))
	if want := int64(8 + 9 + 10 + 12 + 13); err != nil || info.Size() != want {
		t.Fatalf("segment: %v, %v, want %d bytes", info, err, want)
	}
}

func TestSegmentsRollOverAtSizeLimit(t *testing.T) {
	name := filepath.Join(t.TempDir(), "archive.db")
	d := openFile(t, Options{inlineBytes: 1, segmentBytes: 30}, name)
	rows := tinyRows(8) // bytes per segment: 8+9+10+11, 12+13+14, 15
	mustInsert(t, d, rows[:6])
	mustInsert(t, d, rows[6:])
	for n, want := range map[string]int64{"00000001": 38, "00000002": 39, "00000003": 15} {
		if info, err := os.Stat(filepath.Join(PayloadDir(name), n)); err != nil || info.Size() != want {
			t.Errorf("segment %s: %v, %v, want %d bytes", n, info, err, want)
		}
	}
	requireNoneLost(t, name, rows)
}

// Database.recover relies on rowids being in the order of segment and offset, even after deletes and a VACUUM.
func TestRowsStayInTheOrderOfPlaces(t *testing.T) {
	name := filepath.Join(t.TempDir(), "archive.db")
	d := openFile(t, tinyLimits, name)
	rows := tinyRows(20)
	mustInsert(t, d, rows[:10])
	mustDelete(t, d, slices.Concat(rows[2:4], rows[8:10]))
	if _, err := d.writer.ExecContext(t.Context(), "VACUUM"); err != nil {
		t.Fatal(err)
	}
	slices.Reverse(rows[10:]) // so that timestamp order differs from insert order
	mustInsert(t, d, rows[10:])
	places, err := queryInts(t.Context(), d.reader, `SELECT segment * 1000 + "offset" FROM messages ORDER BY rowid`)
	if err != nil || len(places) != 16 || !slices.IsSorted(places) {
		t.Errorf("places %v, %v", places, err)
	}
}

func TestCheckpointEmptiesWALAndSyncsPayloads(t *testing.T) {
	name := filepath.Join(t.TempDir(), "archive.db")
	d := openFile(t, Options{inlineBytes: 1}, name)
	mustInsert(t, d, tinyRows(3))
	if err := d.Checkpoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(name + "-wal"); err != nil || info.Size() != 0 {
		t.Errorf("log: %v, %v, want it empty", info, err)
	}
	got, err := readSyncedPlace(t.Context(), d.reader)
	if want := (segments.Place{Segment: 1, Offset: 8 + 9 + 10}); err != nil || got != want {
		t.Errorf("synchronised to %+v, %v, want %+v", got, err, want)
	}
	if err := openFile(t, Options{}, Memory).Checkpoint(t.Context()); err != nil {
		t.Errorf("in memory: %v", err)
	}
}

// A failed checkpoint loses no message. It is retried, and Ready returns its error until it succeeds.
func TestFailedCheckpointIsRepeated(t *testing.T) {
	name := filepath.Join(t.TempDir(), "archive.db")
	d := openFile(t, Options{inlineBytes: 1, checkpointBytes: 1, Interval: time.Hour}, name)
	checkpointer := d.checkpointer
	closed, err := openPool("file:"+name, 1, Options{}.connSettings(name))
	if err != nil {
		t.Fatal(err)
	}
	if err := closed.Close(); err != nil {
		t.Fatal(err)
	}
	d.checkpointer = closed
	rows := tinyRows(3)
	mustInsert(t, d, rows[:1])
	if err := d.flusher.wait(); err == nil {
		t.Fatal("flush: no error")
	}
	if err := d.Ready(); err == nil || !strings.Contains(err.Error(), "checkpoint") {
		t.Fatalf("ready: %v, want the checkpoint's error", err)
	}
	d.options.checkpointBytes = 1 << 20 // otherwise the next insert fails: too many bytes await a checkpoint
	mustInsert(t, d, rows[1:2])
	d.checkpointer, d.options.checkpointBytes = checkpointer, 1
	d.flushOnTimer()
	if err := d.Ready(); err != nil {
		t.Errorf("ready: %v", err)
	}
	if p, err := readSyncedPlace(t.Context(), d.reader); err != nil || p.Offset != 8+9 {
		t.Errorf("synchronised to %+v, %v", p, err)
	}
	mustInsert(t, d, rows[2:])
	requireHolds(t, d, rows)
}

// If too many bytes are written during a checkpoint, inserts wait until it ends or their context does.
func TestInsertsWaitForAFlush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f flusher
		begin := func(n int64) bool { next, begun := f.addWritten(n, 10, 10); return begun && next == checkpoint }
		if begin(9) || !begin(1) {
			t.Fatal("a flush begins at 10 bytes")
		}
		if begin(40) {
			t.Fatal("a flush began beside another")
		}
		if err := f.waitForRoom(t.Context(), 41); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := f.waitForRoom(ctx, 40); !errors.Is(err, context.Canceled) {
			t.Fatalf("got %v, want %v", err, context.Canceled)
		}
		admitted := make(chan error, 1)
		go func() { admitted <- f.waitForRoom(t.Context(), 40) }()
		synctest.Wait()
		if len(admitted) > 0 {
			t.Fatal("an insert did not wait")
		}
		f.finish(nil)
		if err := <-admitted; err != nil {
			t.Fatal(err)
		}
		if f.pendingBytes[checkpoint] != 40 || !begin(0) {
			t.Fatalf("%d bytes are pending, want the 40 inserted meanwhile", f.pendingBytes[checkpoint])
		}
		jobErr := errors.New("no room")
		f.finish(jobErr)
		if err := f.waitForRoom(t.Context(), 41); err != nil {
			t.Fatalf("a failed checkpoint ends inserts, and there is room: %v", err)
		}
		if err := f.waitForRoom(t.Context(), 40); !errors.Is(err, jobErr) {
			t.Fatalf("got %v, want %v", err, jobErr)
		}
	})
}

// A large batch starts at a block boundary, so that it can bypass the page cache; a small batch does not. After a crash
// both kinds are intact, and the bytes after the last payload are truncated.
func TestLargeBatches(t *testing.T) {
	name := filepath.Join(t.TempDir(), "archive.db")
	d := openFile(t, Options{}, name)
	var rows []archive.Row
	for i := range 30 {
		rows = append(rows, archivetest.Numbered(uint64(i), int64(i), 30_001+i))
	}
	mustInsert(t, d, rows[:1])
	mustInsert(t, d, rows[1:12])
	mustInsert(t, d, rows[12:13])
	offsets, err := queryInts(t.Context(), d.reader, `SELECT "offset" FROM messages ORDER BY timestamp`)
	if err != nil || offsets[1]%segments.Block != 0 || offsets[12]%segments.Block == 0 {
		t.Errorf("offsets %v, %v, want row 1 at a block boundary, and row 12 not", offsets, err)
	}
	if fresh, err := d.Insert(t.Context(), rows[8:28]); err != nil || slices.Contains(fresh[5:], false) || slices.Contains(fresh[:5], true) {
		t.Fatalf("rows of which some are there: %v, %v", fresh, err)
	}
	mustInsert(t, d, rows[28:])
	file := filepath.Join(PayloadDir(name), "00000001")
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	to := crashedCopy(t, name, append(data, make([]byte, 100_000)...))
	requireNoneLost(t, to, rows)
	requireNoneLost(t, name, rows)
	if info, err := os.Stat(filepath.Join(PayloadDir(to), "00000001")); err != nil || info.Size() > int64(len(data)) {
		t.Errorf("the tail: %v, %v, want at most %d bytes", info.Size(), err, len(data))
	}
}
