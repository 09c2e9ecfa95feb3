package stored

import (
	"testing"

	"github.com/msgpath/msgpath/archive/sqlite"
)

// Restore accepts a backup from any release. It migrates the restored file and leaves the backup unchanged.
func TestRestore(t *testing.T) {
	eachDatabase(t, []string{sqlite4, sqlite5, sqlite6, sqlite7}, func(t *testing.T, fixture string, backup database) {
		before := backup.snapshot(t)
		d := emptyLike(t, fixture)
		must(t, sqlite.Restore(t.Context(), string(backup), string(d), nil))
		must(t, d.openAndClose(t.Context(), true))
		must(t, checkAnswers(t.Context(), fixture, d))
		if backup.snapshot(t) != before {
			t.Error("the backup was changed")
		}
	})
}
