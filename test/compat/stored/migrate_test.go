package stored

import (
	"bytes"
	"crypto/rand"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/archive/sqlite"
)

func (d database) requireNotMigrated(t *testing.T, want string) {
	t.Helper()
	d.requireRefused(t, want, func() error { return d.openAndClose(t.Context(), false) })
}

func TestReadOnlyDoesNotMigrate(t *testing.T) {
	eachDatabase(t, oldArchives, func(t *testing.T, _ string, d database) {
		d.requireRefused(t, "once to migrate it", func() error { return d.openAndClose(t.Context(), true) })
	})
}

func TestConcurrentMigrations(t *testing.T) {
	pendingMigrations := map[string]string{sqlite4: "3", sqlite5: "2", sqlite6: "1", postgres2: "3", postgres4: "1"}
	eachDatabase(t, slices.Collect(maps.Keys(pendingMigrations)), func(t *testing.T, fixture string, d database) {
		wantID := d.query(t, "SELECT max(id) + "+pendingMigrations[fixture]+" FROM "+d.versionTable())
		var nodes errgroup.Group
		for range 4 {
			nodes.Go(func() error { return checkAnswers(t.Context(), fixture, d) })
		}
		must(t, nodes.Wait())
		if d.query(t, "SELECT max(id) FROM "+d.versionTable()) != wantID {
			t.Error("the archive was migrated more than once")
		}
	})
}

// A writer of the old schema stays connected during the migration. Its rows, which fill several migration batches,
// are kept, and its prepared insert fails afterwards.
func TestMigrationWithOldWriterConnected(t *testing.T) {
	eachDatabase(t, oldArchives, func(t *testing.T, _ string, d database) {
		const added = 1100
		sample := archivetest.Numbered(0, 0, 300)
		db := d.connect(t)
		defer db.Close()
		statement, err := db.Prepare(`INSERT INTO messages (timestamp, hash, topic, content_topic, payload, stamped, ` +
			d.dialect("epoch", "size") + `) VALUES ($1, $2, $3, $4, $5, TRUE, 0) ON CONFLICT DO NOTHING`)
		must(t, err)
		values := func(i int) []any {
			r := archivetest.Numbered(uint64(i), int64(i), 300)
			return []any{r.Key.Timestamp, r.Key.Hash[:], r.Topic, r.Message.ContentTopic, r.Message.Payload}
		}
		tx, err := db.Begin()
		must(t, err)
		for i := range added {
			_, err := tx.Stmt(statement).Exec(values(i)...)
			must(t, err)
		}
		if !d.isPostgres() { // the old writer also updated the size, from which the migration computes its allowance
			_, err = tx.Exec("UPDATE segments SET bytes = bytes + ? WHERE number = 0", added*(archive.SizeOf(sample.Topic, sample.Message)-archive.RowBytes))
			must(t, err)
		}
		must(t, tx.Commit())

		b := d.backend(t)
		if _, err := statement.Exec(values(added)...); err == nil || !strings.Contains(err.Error(), d.dialect("epoch", "checksum")) {
			t.Errorf("old insert after the migration: %v", err)
		}
		must(t, checkSize(t.Context(), b, fixtureMessages+added))
		if !d.isPostgres() && d.query(t, "SELECT freelist_count < page_count / 10 FROM pragma_freelist_count, pragma_page_count") != "1\n" {
			t.Error("the migration did not reuse the pages of the old table")
		}
	})
}

// requireCorrupt fails unless d has want corrupt messages, and is intact once they are deleted.
func (d database) requireCorrupt(t *testing.T, want int) {
	t.Helper()
	b := d.backend(t)
	corrupt, err := archive.Verify(t.Context(), b, func(int64) {})
	if err != nil || len(corrupt) != want {
		t.Fatalf("%d corrupt messages, %v, want %d", len(corrupt), err, want)
	}
	must(t, b.Delete(t.Context(), corrupt))
	must(t, checkSize(t.Context(), b, fixtureMessages-want))
}

func TestCorruptRowsStayCorrupt(t *testing.T) {
	eachDatabase(t, oldArchives, func(t *testing.T, _ string, d database) {
		changes := []string{"payload = hash", "meta = hash", "topic = 'other'", "content_topic = 'other'", "stamped = FALSE", "version = -1", "timestamp = timestamp + 1"}
		if !d.isPostgres() {
			changes = append(changes, "meta = 7", `segment = 2, "offset" = 0, length = 9`)
		}
		for i, change := range changes {
			d.exec(t, "UPDATE messages SET "+change+` WHERE hash = (SELECT hash FROM messages
				WHERE timestamp > 0 AND length(payload) BETWEEN 1 AND 200 ORDER BY hash LIMIT 1 OFFSET `+strconv.Itoa(i)+")")
		}
		d.exec(t, "UPDATE messages SET timestamp = 5 WHERE timestamp = 0 AND NOT stamped")
		d.exec(t, "UPDATE messages SET topic = 'other' WHERE timestamp = -1") // in SQLite, its payload is in a segment
		d.requireCorrupt(t, len(changes)+2)
	})
}

func TestUnknownHashIsRefused(t *testing.T) {
	eachDatabase(t, oldArchives, func(t *testing.T, _ string, d database) {
		d.exec(t, "UPDATE messages SET topic = 'other'")
		d.requireNotMigrated(t, "none of 20 messages matches its hash")
	})
}

func TestMigrateSegments(t *testing.T) {
	segment := func(d database, name string) string { return filepath.Join(sqlite.PayloadDir(string(d)), name) }
	t.Run("corrupt", func(t *testing.T) {
		d := copyFixture(t, sqlite4)
		data := readFile(t, segment(d, "00000002"))
		data[100] ^= 1
		must(t, os.WriteFile(segment(d, "00000002"), data, 0o600))
		d.requireCorrupt(t, 1)
	})
	t.Run("missing", func(t *testing.T) {
		d := copyFixture(t, sqlite4)
		size := len(readFile(t, segment(d, "00000002")))
		must(t, os.Remove(segment(d, "00000002")))
		d.requireNotMigrated(t, "payloads are missing")
		must(t, os.WriteFile(segment(d, "00000002"), make([]byte, size), 0o600)) // as the error advises
		d.requireCorrupt(t, 2)
	})
	t.Run("unfinished copy", func(t *testing.T) {
		d := copyFixture(t, sqlite4)
		whole := readFile(t, segment(d, "00000002"))
		for _, size := range []int64{100, 0} {
			must(t, os.Truncate(segment(d, "00000002"), size))
			d.requireNotMigrated(t, "payloads are missing")
		}
		must(t, os.WriteFile(segment(d, "00000002"), whole, 0o600))
		must(t, checkAnswers(t.Context(), sqlite4, d))
	})
	t.Run("unsynced and lost", func(t *testing.T) {
		d := copyFixture(t, sqlite4)
		d.exec(t, `UPDATE synced SET segment = 3, "offset" = 4096`)
		must(t, os.Remove(segment(d, "00000004")))
		b := d.backend(t)
		if lost := b.(*sqlite.Database).Lost(); lost != 1 {
			t.Errorf("lost %d messages, want 1", lost)
		}
		must(t, checkSize(t.Context(), b, fixtureMessages-1))
	})
}

// A record that SQLite cannot decode does not keep the other messages from migrating.
func TestMigrateUnreadableRecord(t *testing.T) {
	const hashType, topicType = 12 + 2*32, 13 + 2*14 // serial types in a record's header
	// Each change makes the columns no longer add up to the record's length.
	for name, damage := range map[string]func(header []byte){
		"topic":    func(header []byte) { header[3] += 2 },
		"checksum": func(header []byte) { header[header[0]-2] = hashType }, // a column after the payload
	} {
		t.Run(name, func(t *testing.T) {
			d := copyFixture(t, sqlite4)
			d.exec(t, "VACUUM") // removes stale copies of records
			data := readFile(t, string(d))
			damage(data[bytes.LastIndex(data, []byte{hashType, topicType})-2:])
			must(t, os.WriteFile(string(d), data, 0o600))
			must(t, checkSize(t.Context(), d.backend(t), fixtureMessages-1))
		})
	}
}

func TestMigrationKeepsOperatorChanges(t *testing.T) {
	eachDatabase(t, []string{postgres2}, func(t *testing.T, fixture string, d database) {
		d.exec(t, strings.ReplaceAll(`CREATE ROLE "owner ID"; CREATE ROLE "node ID"; ALTER TABLE messages OWNER TO "owner ID";
			GRANT SELECT, UPDATE ON messages, messages_size TO "node ID" WITH GRANT OPTION; GRANT SELECT ON messages TO PUBLIC;
			CREATE INDEX by_topic ON messages (topic)`, "ID", rand.Text()))
		d.requireNotMigrated(t, "would lose index by_topic")
		d.exec(t, "DROP INDEX by_topic")

		const privileges = `SELECT relname, relowner, unnest(relacl)::text FROM pg_class WHERE relname ~ '^messages(_size|_version)?$' ORDER BY 1, 3`
		want := d.query(t, privileges)
		must(t, checkAnswers(t.Context(), fixture, d))
		if got := d.query(t, privileges); got != want {
			t.Errorf("privileges:\n%s\nwant:\n%s", got, want)
		}
	})
}

func TestSQLiteMigrationRefusesOperatorAdditions(t *testing.T) {
	d := copyFixture(t, sqlite4)
	for object, definition := range map[string]string{
		"index mine":   "ON messages (topic)",
		"trigger mine": "AFTER DELETE ON messages BEGIN SELECT 1; END",
		"view mine":    "AS SELECT topic FROM messages",
	} {
		d.exec(t, "CREATE "+object+" "+definition)
		d.requireNotMigrated(t, "would lose "+object)
		d.exec(t, "DROP "+object)
	}
	must(t, checkAnswers(t.Context(), sqlite4, d))
}
