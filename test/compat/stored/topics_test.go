package stored

import (
	"os"
	"testing"

	"github.com/msgpath/msgpath/archive/sqlite"
)

// An operator backs up and verifies an archive before the upgrade, and so before it has the topic index.
func TestReadOnlyWithoutIndex(t *testing.T) {
	eachDatabase(t, []string{sqlite5, postgres3, postgres4}, func(t *testing.T, fixture string, d database) {
		before := d.snapshot(t)
		must(t, checkAnswersInMode(t.Context(), fixture, d, true))
		if !d.isPostgres() {
			backup := emptyLike(t, fixture)
			must(t, sqlite.Backup(t.Context(), string(d), string(backup), func(int64, int64) {}))
			must(t, checkAnswers(t.Context(), fixture, backup))
		}
		if d.snapshot(t) != before {
			t.Error("the archive was changed")
		}
	})
}

// The earlier release must still open a file that this release has refused.
func TestRefusedFileGetsNoIndex(t *testing.T) {
	d := copyFixture(t, sqlite5)
	must(t, os.RemoveAll(sqlite.PayloadDir(string(d))))
	d.requireNotMigrated(t, "the payloads are not there")
}

// An interrupted index build leaves an invalid index, which no query uses.
func TestInterruptedIndexIsBuiltAgain(t *testing.T) {
	eachDatabase(t, []string{postgres4}, func(t *testing.T, fixture string, d database) {
		db := d.connect(t)
		defer db.Close()
		if _, err := db.Exec("CREATE UNIQUE INDEX CONCURRENTLY messages_by_topics ON messages (topic)"); err == nil {
			t.Fatal("the build did not fail")
		}
		must(t, checkAnswers(t.Context(), fixture, d))
		if got := d.query(t, "SELECT indisvalid, indnatts FROM pg_index WHERE indexrelid = 'messages_by_topics'::regclass"); got != "true 4\n" {
			t.Errorf("index: %s", got)
		}
	})
}
