package sqlite

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
)

// A power loss may remove a new segment that was never fsynced. Its rows are lost, but the archive stays usable.
func TestLossOfUnsyncedSegment(t *testing.T) {
	rows := tinyRows(8) // payloads of 8 to 11 bytes are inline; 12+13 in segment 1, 14+15 in segment 2
	for title, c := range map[string]struct {
		gone string
		kept int
		fill func(t *testing.T, d *Database)
	}{
		"the first": {"00000001", 4, func(t *testing.T, d *Database) { mustInsert(t, d, rows[:6]) }},
		"a later one": {"00000002", 6, func(t *testing.T, d *Database) {
			mustInsert(t, d, rows[:6])
			if err := d.Checkpoint(t.Context()); err != nil {
				t.Fatal(err)
			}
			mustInsert(t, d, rows[6:])
		}},
		"without a row": {"00000001", 4, func(t *testing.T, d *Database) {
			mustInsert(t, d, rows[:6])
			mustDelete(t, d, rows[4:6])
		}},
	} {
		t.Run(title, func(t *testing.T) {
			dir := t.TempDir()
			before, name := nameIn(dir, 1), nameIn(dir, 2)
			c.fill(t, openFile(t, segmented, before))
			copyFiles(t, before, name)
			if err := os.Remove(filepath.Join(PayloadDir(name), c.gone)); err != nil {
				t.Fatal(err)
			}
			requireUsable(t, name, rows[:c.kept])
		})
	}
}

func TestOpenLogsLostMessagesOnce(t *testing.T) {
	dir := t.TempDir()
	before, name := nameIn(dir, 1), nameIn(dir, 2)
	mustInsert(t, openFile(t, segmented, before), tinyRows(6)) // the last two payloads are in segment 1
	copyFiles(t, before, name)
	must(t, os.Remove(filepath.Join(PayloadDir(name), "00000001")))

	var logged strings.Builder
	o := segmented
	o.Logger = slog.New(slog.NewTextHandler(&logged, nil))
	for range 2 {
		must(t, openFile(t, o, name).Close())
	}
	const warning = `level=WARN msg="archive lost messages to a loss of power"`
	if got := logged.String(); strings.Count(got, warning) != 1 || !strings.Contains(got, warning+" messages=2\n") {
		t.Errorf("got the log %q, want one warning about 2 messages", got)
	}
}

// segmented keeps payloads under 12 bytes in rows, and two or three larger ones in
// a segment.
var segmented = Options{inlineBytes: 12, segmentBytes: 20}

// requireUsable checks that a file holds rows, accepts an inline and a segment payload, and has them all when reopened.
func requireUsable(t *testing.T, name string, rows []archive.Row) {
	t.Helper()
	d, err := segmented.Open(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	requireHolds(t, d, rows)
	if err := d.Checkpoint(t.Context()); err != nil {
		t.Error(err)
	}
	more := []archive.Row{archivetest.Numbered(100, 100, 8), archivetest.Numbered(101, 101, 30)}
	for _, r := range more {
		if _, err := d.Insert(t.Context(), []archive.Row{r}); err != nil {
			t.Error(err)
		}
	}
	if err := errors.Join(d.Checkpoint(t.Context()), d.Close()); err != nil {
		t.Error(err)
	}
	d = openFile(t, segmented, name)
	requireHolds(t, d, slices.Concat(rows, more))
	if d.Lost() != 0 {
		t.Errorf("lost %d rows afterwards", d.Lost())
	}
}
