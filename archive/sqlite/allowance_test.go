package sqlite

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
)

// Statements that give a file the schema of an earlier release.
const (
	toVersion6 = "DROP TABLE allowances; DELETE FROM goose_db_version WHERE version_id = 7;"
	toVersion5 = toVersion6 + "DROP INDEX messages_by_topics; DELETE FROM goose_db_version WHERE version_id = 6;"
)

const earlierMessages = 4000

// withLongTopics returns rows with long content topics, so that few rows make a large index.
func withLongTopics(from, n int) (rows []archive.Row) {
	for i := from; i < from+n; i++ {
		row := archivetest.Numbered(uint64(i), int64(i), 8)
		row.Message.ContentTopic = fmt.Sprint(i%100, strings.Repeat("long", 200))
		rows = append(rows, row)
	}
	return rows
}

// earlierArchive writes a file, downgrades its schema, and returns its Size before any migration.
func earlierArchive(t *testing.T, file, downgrade string) archive.Size {
	t.Helper()
	d := openFile(t, Options{}, file)
	mustInsert(t, d, withLongTopics(0, earlierMessages))
	must(t, d.Close())
	execRaw(t, file, downgrade)()
	d = openFile(t, Options{ReadOnly: true}, file)
	size, err := d.Size(t.Context())
	must(t, errors.Join(err, d.Close()))
	return size
}

// startWithLimit opens file, inserts rows, prunes it to limit bytes, and returns how many messages remain.
func startWithLimit(t *testing.T, file string, limit int64, rows []archive.Row) int64 {
	t.Helper()
	d := openFile(t, Options{RetainBytes: limit}, file)
	if len(rows) > 0 {
		mustInsert(t, d, rows)
	}
	a, err := archive.New(d, archive.Options{Retention: archive.Retention{Bytes: limit}})
	must(t, err)
	must(t, a.Prune(t.Context()))
	size, err := d.Size(t.Context())
	must(t, errors.Join(err, d.Close()))
	return size.Messages
}

func TestFullArchiveSurvivesItsMigration(t *testing.T) {
	skipIfShort(t)
	for name, downgrade := range map[string]string{"version 5": toVersion5, "version 6": toVersion6} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file := newName(t)
			limit := earlierArchive(t, file, downgrade).Bytes
			for start := range 3 {
				if kept := startWithLimit(t, file, limit, nil); kept != earlierMessages {
					t.Fatalf("start %d keeps %d of %d messages", start+1, kept, earlierMessages)
				}
			}
			kept := startWithLimit(t, file, limit, withLongTopics(earlierMessages, earlierMessages))
			if kept < earlierMessages*8/10 || kept > earlierMessages*12/10 {
				t.Errorf("%d new messages are kept, want about %d", kept, earlierMessages)
			}
			if kept := startWithLimit(t, file, limit/10, nil); kept == 0 || kept > earlierMessages/3 {
				t.Errorf("a tenth of the limit keeps %d of %d messages", kept, earlierMessages)
			}
		})
	}
}

// An allowance is the growth caused by a migration, which Size does not count.
func TestAllowanceShrinksWithTheArchive(t *testing.T) {
	a := allowance{before: 3000, after: 4000}
	for bytes, want := range map[int64]int64{0: 0, 400: 300, 3999: 2999, 4000: 3000, 1e6: 1e6 - 1000} {
		if got := a.deduct(bytes); got != want {
			t.Errorf("%d bytes count as %d, want %d", bytes, got, want)
		}
	}
}
