package postgres

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
	"github.com/msgpath/msgpath/message"
)

// openFilled returns a database with n rows and current planner statistics.
func openFilled(t *testing.T, n int) *Database {
	t.Helper()
	d, err := Open(t.Context(), postgrestest.Database(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.Close() })
	var rows []archive.Row
	for i := range n {
		rows = append(rows, archivetest.Numbered(uint64(i), int64(i), 1000))
	}
	if _, err := d.Insert(t.Context(), rows); err != nil {
		t.Fatal(err)
	}
	if _, err := d.writePool.Exec(t.Context(), "VACUUM ANALYZE messages"); err != nil {
		t.Fatal(err)
	}
	return d
}

// These selections must use an index. Listing keys or sizes must read only the index.
func TestQueryPlansUseIndexes(t *testing.T) {
	d := openFilled(t, 5000)
	key := &message.Key{Timestamp: 2500}
	for name, c := range map[string]struct {
		s    archive.Selection
		want string
	}{
		"keys":           {archive.Selection{Limit: 512}, "Index Only Scan using messages_pkey"},
		"keys after":     {archive.Selection{After: key, Limit: 512}, "Index Only Scan using messages_pkey"},
		"sizes":          {archive.Selection{Sizes: true, Limit: 512}, "Index Only Scan using messages_pkey"},
		"newest first":   {archive.Selection{Before: key, Descending: true, Data: true, Limit: 20}, "Index Scan Backward using messages_pkey"},
		"content topics": {archive.Selection{ContentTopics: []string{"/archivetest/1/numbered/proto"}, After: key, Data: true, Limit: 20}, "Index Scan using messages_by_topics"},
		"topics":         {archive.Selection{After: key, WithTopic: true, Limit: 512}, "Index Cond: (ROW("},
		"one hash":       {archive.Selection{Hashes: make([]message.Hash, 1), Data: true, Limit: 1}, "Index Scan using messages_hash"},
		"hashes":         {archive.Selection{Hashes: make([]message.Hash, 50), Data: true, Limit: 50}, "messages_hash"},
	} {
		query, args := buildSelect(c.s)
		requirePlan(t, d, name, c.want, query, args...)
	}
	text := plan(t, d, deleteSQL, []int64{1}, [][]byte{make([]byte, 32)})
	if !strings.Contains(text, "Index") || strings.Contains(text, "Seq Scan on messages m") {
		t.Errorf("delete: want an index\n%s", text)
	}
	if text := plan(t, d, sizeSQL); strings.Contains(text, "messages ") || strings.Contains(text, "messages_pkey") {
		t.Errorf("size reads the messages\n%s", text)
	}
}

// Without the topic, a start with store sync would scan the rows once for each topic.
func TestTopicWithoutMessage(t *testing.T) {
	rows, err := openFilled(t, 1).Select(t.Context(), archive.Selection{WithTopic: true, Limit: 1})
	if err != nil || len(rows) != 1 || rows[0].Topic != archivetest.Topic || rows[0].Message != nil {
		t.Errorf("got %+v, %v, want one row with its topic and no message", rows, err)
	}
}

func requirePlan(t *testing.T, d *Database, name, want, query string, args ...any) {
	t.Helper()
	if text := plan(t, d, query, args...); !strings.Contains(text, want) || strings.Contains(text, "Seq Scan") {
		t.Errorf("%s: want %s\n%s", name, want, text)
	}
}

func plan(t *testing.T, d *Database, query string, args ...any) string {
	t.Helper()
	rows, err := d.writePool.Query(t.Context(), "EXPLAIN "+query, args...)
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	lines, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return strings.Join(lines, "\n")
}

// The pools must limit their connections, and set the application name and timeouts.
func TestPoolLimitsAndConnectionSettings(t *testing.T) {
	d := openFilled(t, 1)
	if w, r := d.writePool.Config().MaxConns, d.queryPool.Config().MaxConns; w != 1 || r != DefaultReaders {
		t.Errorf("%d and %d connections, want 1 and %d", w, r, DefaultReaders)
	}
	for name, want := range map[string]string{
		"application_name": "msgpath", "statement_timeout": "10s", "idle_in_transaction_session_timeout": "10s",
	} {
		var got string
		if err := d.queryPool.QueryRow(t.Context(),
			"SELECT current_setting($1)", name).Scan(&got); err != nil || got != want {
			t.Errorf("%s = %q, %v, want %q", name, got, err, want)
		}
	}
}
