package sqlite

import (
	"encoding/binary"
	"path/filepath"
	"slices"
	"testing"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/internal/testutil/powerloss"
)

// A page that cannot be read must fail a selection. SQLite gives the same error for a failed read of intact rows, which
// an Archive would leave out of a query, and might delete.
func TestUnreadablePageFailsSelect(t *testing.T) {
	d, rows := openDamaged(t, "messages", func(page, _ []byte) { clear(page) })
	for name, s := range map[string]archive.Selection{
		"data":  {Data: true, Limit: len(rows)},
		"sizes": {Sizes: true, Limit: len(rows)},
		"topic": {Topic: archivetest.Topic, Limit: len(rows)},
	} {
		if got, err := d.Select(t.Context(), s); !isCorrupt(err) {
			t.Errorf("%s: got %d rows, %v, want SQLITE_CORRUPT", name, len(got), err)
		}
	}
}

func TestCheckFindsUnreadablePage(t *testing.T) {
	for _, tree := range []string{"messages", "messages_by_topics"} {
		d, _ := openDamaged(t, tree, func(page, _ []byte) { clear(page) })
		if findings, err := d.Check(t.Context()); err != nil || len(findings) == 0 {
			t.Errorf("%s: got %q, %v, want findings", tree, findings, err)
		}
	}
}

// A flip in a row's size, rowid or record header makes only that row damaged. See
// https://sqlite.org/fileformat.html#b_tree_pages.
func TestMalformedRowIsDamaged(t *testing.T) {
	for name, offset := range map[string]int{"size": 0, "rowid": 1, "type of the topic": 6} {
		t.Run(name, func(t *testing.T) {
			d, rows := openDamaged(t, "messages", func(page, _ []byte) {
				lastCell := int(binary.BigEndian.Uint16(page[12:]))
				page[lastCell+offset] ^= 4
			})
			got, err := d.Select(t.Context(), archive.Selection{Data: true, Limit: len(rows)})
			if err != nil || len(got) != len(rows) || got[0].Damaged || got[1].Damaged || !got[2].Damaged {
				t.Errorf("got %+v, %v, want only the last row damaged", got, err)
			}
		})
	}
}

// SQLite reports a failed read as corruption, and the search for the corrupt row may meet further failures. No intact
// row may be taken for that one, and be left out or deleted.
func TestFailedOperationsDamageNoRow(t *testing.T) {
	var rows []archive.Row
	for i := range 20 {
		rows = append(rows, archivetest.Numbered(uint64(i), int64(i), 1000))
	}
	kept, deleted := rows[:19], rows[19:]
	for count := 1; count <= 6; count++ {
		for n := 1; n <= 6; n++ {
			disk := powerloss.New(t)
			name := filepath.Join(disk.Dir, "archive.db")
			d := openFile(t, Options{}, name)
			mustInsert(t, d, rows)
			must(t, d.Close()) // empties SQLite's caches
			d = openFile(t, Options{}, name)

			disk.Fail(powerloss.FailedReads(count), n)
			got, _ := d.Select(t.Context(), archive.Selection{Data: true, Limit: len(rows)})
			if slices.ContainsFunc(got, func(r archive.Row) bool { return r.Damaged }) {
				t.Errorf("%d failed reads from number %d: a row is damaged", count, n)
			}
			disk.Fail(powerloss.FailedReads(count), n)
			_ = d.Delete(t.Context(), keysOf(deleted))
			disk.Fail(powerloss.Fault{}, 0)
			mustDelete(t, d, deleted)
			if size, err := d.Size(t.Context()); err != nil || size.Messages != int64(len(kept)) {
				t.Errorf("%d failed reads from number %d: %d rows are left, %v, want %d", count, n, size.Messages, err, len(kept))
			}
			must(t, d.Close())
			disk.Close()
		}
	}
}

// The retention begins once Recount has succeeded. With the old totals it would delete a message for each row that the
// operator has deleted.
func TestRecountFailsAfterFailedRead(t *testing.T) {
	failures := 0
	for n := 1; ; n++ {
		disk := powerloss.New(t)
		d := openFile(t, Options{}, filepath.Join(disk.Dir, "archive.db"))
		mustInsert(t, d, tinyRows(5))
		_, err := d.writer.ExecContext(t.Context(), "DELETE FROM messages WHERE rowid <= 2")
		must(t, err)
		must(t, d.Checkpoint(t.Context()))

		disk.Fail(powerloss.FailedReads(1), n)
		err = d.Recount(t.Context())
		hasFailedRead := disk.Failed()
		disk.Fail(powerloss.Fault{}, 0)
		if isCorrupt(err) {
			failures++
		}
		if err != nil {
			must(t, d.Recount(t.Context()))
		}
		if size, err := d.Size(t.Context()); err != nil || size.Messages != 3 {
			t.Errorf("read %d has failed: counted %d messages, %v, want 3", n, size.Messages, err)
		}
		must(t, d.Close())
		if !hasFailedRead {
			break
		}
	}
	if failures == 0 {
		t.Error("no read of a row has failed")
	}
}
