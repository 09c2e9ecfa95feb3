package nodriver

import (
	"database/sql"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	_ "modernc.org/sqlite"
)

// TestPlans requires that no statement reads a whole table, and that none of a batch sorts.
func TestPlans(t *testing.T) {
	db, err := sql.Open("sqlite", "file:"+filepath.Join(t.TempDir(), "app.db")+"?_journal_mode=WAL&_synchronous=FULL")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = db.Close() }()
	if err := New(db).Migrate(t.Context()); err != nil {
		t.Fatal(err)
	}
	inOrder := false // whether a claim finds a tenant's next message without a search
	for i, query := range slices.Concat(frequent, []string{
		expiredSQL, eventSQL, settleSQL, renewSQL, stuckSQL, requeueSQL, uncompleteSQL, replaySQL,
		removeSQL, missingSQL, statusSQL, oldSQL, purgeSQL, forgetSQL,
	}) {
		var id, parent, unused int
		var detail string
		rows, err := db.QueryContext(t.Context(), "EXPLAIN QUERY PLAN "+query, make([]any, 8)...)
		if err != nil {
			t.Fatalf("%s: %v", query, err)
		}
		if err := scan(rows, []any{&id, &parent, &unused, &detail}, func() {
			if strings.Contains(detail, "SCAN delivery_") && detail != "SCAN delivery_ids" ||
				strings.Contains(detail, "TEMP B-TREE") && i < len(frequent) {
				t.Errorf("%s: %s", query, detail)
			}
			inOrder = inOrder || strings.HasSuffix(detail, "delivery_work_due (queue=? AND tenant=? AND (available_at,rowid)>(?,?))")
		}); err != nil {
			t.Fatal(err)
		}
	}
	if !inOrder {
		t.Error("a claim looks at messages that it has passed")
	}
}
