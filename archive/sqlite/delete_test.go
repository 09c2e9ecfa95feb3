package sqlite

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"
	"weak"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/archive/sqlite/internal/segments"
	"github.com/msgpath/msgpath/message"
)

// tinyLimits makes a segment (payload file) hold one to three payloads of tinyRows.
var tinyLimits = Options{inlineBytes: 1, segmentBytes: 20, partitionRows: 3}

func mustDelete(t *testing.T, d *Database, rows []archive.Row) {
	t.Helper()
	if err := d.Delete(t.Context(), keysOf(rows)); err != nil {
		t.Fatal(err)
	}
}

func keysOf(rows []archive.Row) (keys []message.Key) {
	for _, r := range rows {
		keys = append(keys, r.Key)
	}
	return keys
}

// requireHolds fails unless d has exactly rows: Select and Get return their payloads, and the sizes match.
func requireHolds(t testing.TB, d *Database, rows []archive.Row) {
	t.Helper()
	got, err := d.Select(t.Context(), archive.Selection{Data: true, Sizes: true, Limit: len(rows) + 10})
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(keysOf(got), keysOf(rows)) {
		t.Fatalf("got %d rows, want %d:\n%v\nwant\n%v", len(got), len(rows), keysOf(got), keysOf(rows))
	}
	want := archive.Size{Messages: int64(len(rows))}
	for i, r := range rows {
		want.Bytes += archive.SizeOf(r.Topic, r.Message)
		one, err := archive.Get(t.Context(), d, r.Key.Hash)
		if err != nil {
			t.Fatal(err)
		}
		for _, have := range []archive.Row{got[i], one} {
			if string(have.Message.GetPayload()) != string(r.Message.GetPayload()) {
				t.Fatalf("row %d has another payload", i)
			}
		}
		if got[i].Size != archive.SizeOf(r.Topic, r.Message) {
			t.Fatalf("row %d is said to take %d bytes", i, got[i].Size)
		}
	}
	if size, err := d.Size(t.Context()); err != nil || size != want {
		t.Fatalf("size: %+v, %v, want %+v", size, err, want)
	}
}

// listSegments returns the segment numbers in the table "segments", and those that have a file.
func listSegments(t testing.TB, d *Database) (known, files []int64) {
	t.Helper()
	known, err := queryInts(t.Context(), d.reader, "SELECT number FROM segments WHERE number > 0 ORDER BY number")
	if err != nil {
		t.Fatal(err)
	}
	if files, err = d.segmentDir.Segments(); err != nil {
		t.Fatal(err)
	}
	return known, files
}

func requireSegments(t testing.TB, d *Database, want ...int64) {
	t.Helper()
	if known, files := listSegments(t, d); !slices.Equal(known, want) || !slices.Equal(files, want) {
		t.Fatalf("segments %v, files %v, want %v", known, files, want)
	}
}

// A segment is removed with its last row, in any order of deletes. Only the newest segment stays when empty.
func TestSegmentsAreDropped(t *testing.T) {
	name := filepath.Join(t.TempDir(), "archive.db")
	d := openFile(t, tinyLimits, name)
	rows := tinyRows(8) // bytes per segment: 8+9+10, 11+12, 13+14, 15
	mustInsert(t, d, rows)
	requireSegments(t, d, 1, 2, 3, 4)
	mustDelete(t, d, rows[3:5])
	requireSegments(t, d, 1, 3, 4)
	mustDelete(t, d, rows[:2])
	requireSegments(t, d, 1, 3, 4)
	mustDelete(t, d, rows[2:3])
	requireSegments(t, d, 3, 4)
	requireHolds(t, d, rows[5:])
	mustDelete(t, d, rows) // the last segment stays, to tell where the next payload goes
	requireSegments(t, d, 4)
	requireHolds(t, d, nil)
	d = openFile(t, tinyLimits, name)
	mustInsert(t, d, rows[:2]) // segment 4 grows to 15+8 bytes, and segment 5 gets 9
	requireSegments(t, d, 4, 5)
	mustDelete(t, d, rows[:1])
	requireSegments(t, d, 5)
	requireHolds(t, d, rows[1:2])
}

// The append offset never moves back, even if all rows are deleted. Otherwise new payloads would lie in the range that
// is recorded as fsynced, and Open would not verify them after a power loss.
func TestAppendOffsetNeverMovesBack(t *testing.T) {
	name := filepath.Join(t.TempDir(), "archive.db")
	d := openFile(t, Options{inlineBytes: 1}, name)
	rows := tinyRows(6)
	mustInsert(t, d, rows[:3])
	if err := d.Checkpoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	mustDelete(t, d, rows[:3])
	d = openFile(t, Options{inlineBytes: 1}, name)
	mustInsert(t, d, rows[3:])
	payloads, err := os.ReadFile(filepath.Join(PayloadDir(name), "00000001"))
	if want := 8 + 9 + 10 + 11 + 12 + 13; err != nil || len(payloads) != want {
		t.Fatalf("%d bytes, %v, want %d", len(payloads), err, want)
	}
	clear(payloads[27:])
	requireRecovered(t, crashedCopy(t, name, payloads), rows[3:], func(int) bool { return false })
}

// Rows whose payloads were lost in a power loss no longer count in Size, and their emptied segments are removed.
func TestLostRowsLeaveNothing(t *testing.T) {
	name := filepath.Join(t.TempDir(), "archive.db")
	rows := tinyRows(8)
	mustInsert(t, openFile(t, tinyLimits, name), rows)
	to := crashedCopy(t, name, nil)
	if err := os.WriteFile(filepath.Join(PayloadDir(to), "00000003"), rows[5].Message.GetPayload(), 0o600); err != nil {
		t.Fatal(err)
	}
	d := openFile(t, tinyLimits, to)
	if d.Lost() != 7 {
		t.Fatalf("lost %d rows, want 7", d.Lost())
	}
	requireHolds(t, d, rows[5:6])
	requireSegments(t, d, 3, 4)
	mustInsert(t, d, rows[:1])
	requireHolds(t, d, []archive.Row{rows[0], rows[5]})
}

// A process may be killed after it deletes rows but before it removes their segment files. Open removes these files.
func TestOrphansAreRemoved(t *testing.T) {
	name := filepath.Join(t.TempDir(), "archive.db")
	d := openFile(t, tinyLimits, name)
	rows := tinyRows(8)
	mustInsert(t, d, rows)
	mustDelete(t, d, rows[:5])
	for _, left := range []string{"00000001", "00000002", "1", "000000001", "note.txt"} {
		if err := os.WriteFile(filepath.Join(PayloadDir(name), left), []byte("left"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	d = openFile(t, tinyLimits, name)
	requireSegments(t, d, 3, 4)
	requireHolds(t, d, rows[5:])
	if others, err := os.ReadDir(PayloadDir(name)); err != nil || len(others) != 5 {
		t.Errorf("%v, %v, want the files that are no segments to stay", others, err)
	}
}

// If an empty segment cannot be removed, the next Delete fails and deletes nothing. It works once the cause is gone.
func TestDeleteFailsIfSegmentCannotBeRemoved(t *testing.T) {
	name := filepath.Join(t.TempDir(), "archive.db")
	d := openFile(t, tinyLimits, name)
	rows := tinyRows(8)
	mustInsert(t, d, rows)
	first := filepath.Join(PayloadDir(name), "00000001")
	if err := errors.Join(os.Remove(first), os.MkdirAll(filepath.Join(first, "in the way"), 0o755)); err != nil {
		t.Fatal(err)
	}
	mustDelete(t, d, rows[:3])
	if err := d.Delete(t.Context(), keysOf(rows[3:5])); err == nil {
		t.Fatal("no error")
	}
	requireHolds(t, d, rows[3:])
	if err := os.Remove(filepath.Join(first, "in the way")); err != nil {
		t.Fatal(err)
	}
	mustDelete(t, d, rows[3:5])
	requireSegments(t, d, 3, 4)
	requireHolds(t, d, rows[5:])
}

// A segment is removed only after the WAL is fsynced. Otherwise a power loss could bring back rows without payloads.
func TestSegmentsAreKeptUntilWALIsFsynced(t *testing.T) {
	name := filepath.Join(t.TempDir(), "archive.db")
	d := openFile(t, tinyLimits, name)
	rows := tinyRows(8)
	mustInsert(t, d, rows)
	log := d.logPath
	d.logPath = filepath.Join(name, "no folder")
	mustDelete(t, d, rows[:5])
	if known, files := listSegments(t, d); len(known) != 2 || len(files) != 4 {
		t.Errorf("segments %v, files %v", known, files)
	}
	if err := d.Delete(t.Context(), keysOf(rows[5:])); !errors.Is(err, syscall.ENOTDIR) {
		t.Errorf("delete: %v, want %v", err, syscall.ENOTDIR)
	}
	requireHolds(t, d, rows[5:])
	d.logPath = log
	mustDelete(t, d, rows[5:6])
	requireSegments(t, d, 3, 4)
	requireHolds(t, d, rows[6:])
}

// In a segment that still has rows, the space of deleted payloads is freed, but only after the WAL is fsynced.
func TestDeletedPayloadsAreFreed(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux frees a part of a file")
	}
	name := filepath.Join(t.TempDir(), "archive.db")
	d := openFile(t, tinyLimits, name)
	rows := tinyRows(8) // bytes per segment: 8+9+10, 11+12, 13+14, 15
	mustInsert(t, d, rows)
	freed := func() bool {
		segment, err := os.ReadFile(filepath.Join(PayloadDir(name), "00000001"))
		if err != nil || len(segment) != 27 {
			t.Fatalf("%d bytes, %v, want 27", len(segment), err)
		}
		return !bytes.ContainsFunc(segment[:17], func(r rune) bool { return r != 0 })
	}
	mustDelete(t, d, rows[:2])
	if freed() {
		t.Error("17 bytes were freed, less than a segment")
	}
	log := d.logPath
	d.logPath = filepath.Join(name, "no folder")
	mustDelete(t, d, rows[3:4])
	if freed() {
		t.Error("payloads were freed before the log was synchronised")
	}
	d.logPath = log
	mustDelete(t, d, nil)
	if !freed() {
		t.Error("28 bytes were not freed")
	}
	requireHolds(t, d, slices.Concat(rows[2:3], rows[4:]))
}

// Deleting a row with a damaged length must not free the payloads that follow its own.
func TestDamagedPlaceFreesNoOtherPayload(t *testing.T) {
	d := openFile(t, tinyLimits, filepath.Join(t.TempDir(), "archive.db"))
	rows := tinyRows(8)
	mustInsert(t, d, rows)
	if _, err := d.writer.ExecContext(t.Context(), "UPDATE messages SET length = length + 64 WHERE rowid = 1"); err != nil {
		t.Fatal(err)
	}
	mustDelete(t, d, rows[:1])
	requireHolds(t, d, rows[1:])
}

// hookedStore calls its hook before each Read.
type hookedStore struct {
	payloadStore
	before func(at segments.Place)
}

func (h hookedStore) Read(at segments.Place) ([]byte, error) {
	h.before(at)
	return h.payloadStore.Read(at)
}

// If a payload is missing, Select looks up whether its row was deleted. If that look-up fails, Select must return the
// error, and not report damage.
func TestFailedLookupIsNotReportedAsDamage(t *testing.T) {
	d := openFile(t, tinyLimits, filepath.Join(t.TempDir(), "archive.db"))
	rows := tinyRows(30)
	mustInsert(t, d, rows)
	ctx, cancel := context.WithCancel(t.Context())
	d.payloads = hookedStore{d.payloads, func(segments.Place) {
		mustDelete(t, d, rows[:20])
		cancel()
	}}
	_, err := d.Select(ctx, archive.Selection{Data: true, Limit: 1}) // a second row would fail on ctx anyway
	if !errors.Is(err, context.Canceled) || errors.Is(err, segments.ErrDamaged) {
		t.Errorf("select: %v, want it canceled", err)
	}
}

// A row may be deleted after Select has found it and before its payload is read. Select must not report it as damaged,
// and must return it if it was inserted again meanwhile.
func TestRowsDeletedUnderAReader(t *testing.T) {
	for _, name := range []string{Memory, filepath.Join(t.TempDir(), "archive.db")} {
		d := openFile(t, tinyLimits, name)
		rows := tinyRows(30)
		mustInsert(t, d, rows)
		realStore := d.payloads
		all := archive.Selection{Data: true, Limit: 20}
		deleted := 0
		deleteNext := func(segments.Place) {
			if deleted < 6 {
				mustDelete(t, d, rows[deleted:deleted+3])
				deleted += 3
			}
		}
		d.payloads = hookedStore{realStore, deleteNext}
		got, err := d.Select(t.Context(), all)
		if err != nil || !slices.Equal(keysOf(got), keysOf(rows[6:26])) {
			t.Errorf("%s: %v, %v, want the 20 rows that are there", name, keysOf(got), err)
		}

		reinserted := false
		d.payloads = hookedStore{realStore, func(segments.Place) {
			if !reinserted {
				reinserted = true
				mustDelete(t, d, rows[20:])
				mustInsert(t, d, rows[20:])
			}
		}}
		if got, err := archive.Get(t.Context(), d, rows[20].Key.Hash); err != nil || got.Key != rows[20].Key {
			t.Errorf("%s: a row inserted again: %v", name, err)
		}
		d.payloads = realStore
	}
}

// Select retries if a row is deleted while it reads. It must return Limit rows even after maxSelectAttempts.
func TestSelectContinuesPastDeletedRows(t *testing.T) {
	for _, name := range []string{Memory, "file"} {
		for _, descending := range []bool{false, true} {
			if name != Memory {
				name = filepath.Join(t.TempDir(), "archive.db")
			}
			d := openFile(t, tinyLimits, name)
			rows := tinyRows(30)
			mustInsert(t, d, rows)
			s := archive.Selection{After: &rows[11].Key, Data: true, Limit: 2, Descending: descending}
			order := slices.Clone(rows[12:]) // each in a segment of its own
			if descending {
				slices.Reverse(order)
			}
			reads, next := 0, 1
			realStore := d.payloads
			d.payloads = hookedStore{realStore, func(segments.Place) {
				if reads++; reads%2 == 1 { // each attempt but the final one loses its last row
					mustDelete(t, d, order[next:next+1])
					next++
				}
			}}
			want := []archive.Row{order[0], order[maxSelectAttempts+2]}
			if got, err := d.Select(t.Context(), s); err != nil || !slices.Equal(keysOf(got), keysOf(want)) {
				t.Errorf("%s, descending %v: %v, %v, want %v", name, descending, keysOf(got), err, keysOf(want))
			}
			d.payloads = realStore
		}
	}
}

// Two handles insert, delete and read, as two processes would.
func TestTwoHandlesDelete(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "archive.db")
	handles := []*Database{openFile(t, tinyLimits, name), openFile(t, tinyLimits, name)}
	const rounds, size = 30, 5
	var wait, readers sync.WaitGroup
	done := make(chan struct{})
	left := make([][]archive.Row, len(handles))
	for h, d := range handles {
		wait.Go(func() {
			for i := range rounds {
				var rows []archive.Row
				for j := range size {
					n := (i*len(handles)+h)*size + j
					rows = append(rows, archivetest.Numbered(uint64(n), int64(n), 8+n%13))
				}
				_, err := d.Insert(t.Context(), rows)
				left[h] = append(left[h], rows...)
				if err == nil && i >= 3 {
					err = d.Delete(t.Context(), keysOf(left[h][:size]))
					left[h] = left[h][size:]
				}
				if err == nil && i%10 == 9 {
					err = d.Checkpoint(t.Context())
				}
				if err != nil {
					t.Errorf("handle %d, round %d: %v", h, i, err)
					return
				}
			}
		})
		readers.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
				}
				if _, err := d.Select(t.Context(), archive.Selection{Data: true, Limit: 100}); err != nil {
					t.Errorf("handle %d reads: %v", h, err)
					return
				}
			}
		})
	}
	wait.Wait()
	close(done)
	readers.Wait()
	want := slices.Concat(left...)
	slices.SortFunc(want, func(a, b archive.Row) int { return a.Key.Compare(b.Key) })
	for _, d := range handles {
		requireHolds(t, d, want)
	}
	mustDelete(t, handles[0], nil)
	known, files := listSegments(t, handles[0])
	if !slices.Equal(known, files) {
		t.Errorf("segments %v, files %v", known, files)
	}
	mustDelete(t, handles[1], want)
	mustInsert(t, handles[0], tinyRows(1))
	mustDelete(t, handles[1], nil)
	if known, _ := listSegments(t, handles[0]); len(known) > 2 {
		t.Errorf("segments %v", known)
	}
	if partitions, err := queryInts(t.Context(), handles[0].reader, "SELECT number FROM partitions"); err != nil || len(partitions) > 2 {
		t.Errorf("partitions %v, %v", partitions, err)
	}
}

// A database in memory releases a deleted row's payload, even if its segment holds others.
func TestDeletedPayloadIsFreedInMemory(t *testing.T) {
	d := openFile(t, Options{}, Memory)
	rows := []archive.Row{archivetest.Numbered(1, 1, 50_000), archivetest.Numbered(2, 2, 50_000)}
	deleted, kept := weak.Make(&rows[0].Message.Payload[0]), weak.Make(&rows[1].Message.Payload[0])
	keys := keysOf(rows)
	mustInsert(t, d, rows)
	clear(rows)
	if err := d.Delete(t.Context(), keys[:1]); err != nil {
		t.Fatal(err)
	}
	for end := time.Now().Add(10 * time.Second); deleted.Value() != nil && time.Now().Before(end); {
		runtime.GC()
	}
	if deleted.Value() != nil || kept.Value() == nil {
		t.Errorf("deleted: %v, kept: %v", deleted.Value(), kept.Value())
	}
	if _, err := archive.Get(t.Context(), d, keys[1].Hash); err != nil {
		t.Error(err)
	}
}

// A file reuses the pages of deleted rows, so steady inserts and deletes need no VACUUM (nwaku#2164).
func TestFileStaysBounded(t *testing.T) {
	skipIfShort(t)
	name := filepath.Join(t.TempDir(), "archive.db")
	d := openFile(t, Options{partitionRows: 300, segmentBytes: 40_000}, name)
	const kept, round = 800, 200
	var rows []archive.Row
	var sizes []int64
	for n := 0; n < 6*kept; n += round {
		fresh := make([]archive.Row, 0, round)
		for i := range round {
			size := 300
			if i%100 == 0 {
				size = InlineBytes
			}
			fresh = append(fresh, archivetest.Numbered(uint64(n+i), int64(n+i), size))
		}
		mustInsert(t, d, fresh)
		if rows = append(rows, fresh...); len(rows) > kept {
			mustDelete(t, d, rows[:round])
			rows = rows[round:]
		}
		if err := d.Checkpoint(t.Context()); err != nil {
			t.Fatal(err)
		}
		info, err := os.Stat(name)
		if err != nil {
			t.Fatal(err)
		}
		sizes = append(sizes, info.Size())
	}
	requireHolds(t, d, rows)
	if early, last := sizes[2*kept/round], sizes[len(sizes)-1]; last > early+early/10 {
		t.Errorf("the file grows: %v", sizes)
	}
	if _, files := listSegments(t, d); len(files) > 4 {
		t.Errorf("segments %v", files)
	}
}

// copyFiles copies an open archive's file, WAL and segments, as a killed process would leave them.
func copyFiles(t testing.TB, from, to string) {
	t.Helper()
	for _, suffix := range []string{"", "-wal"} {
		data, err := os.ReadFile(from + suffix)
		if err == nil {
			err = os.WriteFile(to+suffix, data, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := os.CopyFS(PayloadDir(to), os.DirFS(PayloadDir(from))); err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
}

func nameIn(dir string, n int) string { return filepath.Join(dir, fmt.Sprintf("archive%d.db", n)) }
