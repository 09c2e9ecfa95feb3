package archive_test

import (
	"testing"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
)

// fiftyRows returns a backend with rows whose timestamps are 1 to 50.
func fiftyRows(t *testing.T) (archive.Backend, []archive.Row) {
	t.Helper()
	var rows []archive.Row
	for i := range 50 {
		rows = append(rows, archivetest.Numbered(uint64(i), int64(i+1), 8))
	}
	b := archive.NewMemory()
	if _, err := b.Insert(t.Context(), rows); err != nil {
		t.Fatal(err)
	}
	return b, rows
}

func TestPagesCanBeIteratedTwice(t *testing.T) {
	b, rows := fiftyRows(t)
	cursor := rows[0].Key.Hash
	pages := start(t, b, archive.Options{}).Pages(t.Context(), archive.Query{Forward: true, Cursor: cursor[:]})
	clear(cursor[:]) // the caller reuses its bytes
	for loop := range 2 {
		got := 0
		for p, err := range pages {
			requireIs(t, "page", err, nil)
			got += len(p.Rows)
		}
		if got != 49 {
			t.Errorf("loop %d has %d of 49 rows", loop, got)
		}
	}
}

func TestCursorOutsideTheRange(t *testing.T) {
	b, rows := fiftyRows(t)
	a := start(t, b, archive.Options{})
	for forward, cursor := range map[bool]archive.Row{true: rows[0], false: rows[49]} {
		p, err := a.Query(t.Context(), archive.Query{Forward: forward, Cursor: cursor.Key.Hash[:], Start: new(int64(20)), End: new(int64(25))})
		if err != nil || len(p.Rows) != 5 || p.Rows[0].Key.Timestamp != 20 {
			t.Errorf("forward %v: %d rows, want messages 20 to 24: %v", forward, len(p.Rows), err)
		}
	}
}

func TestVerifyWithNilProgressCallback(t *testing.T) {
	b, _ := fiftyRows(t)
	if damaged, err := archive.Verify(t.Context(), b, nil); err != nil || len(damaged) > 0 {
		t.Errorf("damaged %v: %v", damaged, err)
	}
}
