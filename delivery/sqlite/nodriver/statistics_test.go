package nodriver

import (
	"context"
	"database/sql"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"modernc.org/sqlite"

	"github.com/msgpath/msgpath/delivery"
)

// openAnalyzed returns a database with one connection, on which the application has run ANALYZE beside one dead letter
// of another queue. The application has a table orders, and a temporary table.
func openAnalyzed(t *testing.T) (*sql.DB, *Database) {
	db := open(t, "&_pragma=fullfsync(1)")
	d := New(db)
	must(t, d.Migrate(t.Context()))
	db.SetMaxOpenConns(1)
	_, err := db.ExecContext(t.Context(), `CREATE TABLE orders AS SELECT 1 AS id;
		CREATE TEMP TABLE carts AS SELECT 1 AS id;
		INSERT INTO delivery_work VALUES (0, 99, x'', 3, 0, 1, 0);
		INSERT INTO delivery_messages (id, queue, at, tenant, identity, topic, data) VALUES (0, 99, 0, x'', x'', x'', x'');
		INSERT INTO delivery_receipts (queue, identity, tenant, fingerprint, id, at) VALUES (99, x'', x'', x'', 0, 0);
		INSERT INTO delivery_history VALUES (0, 0, 1, 'dead', '');
		ANALYZE;
		ANALYZE temp`)
	must(t, err)
	return db, d
}

// hasStatistics reports whether table has statistics. Unlike EXPLAIN, the query also makes db notice a new schema.
func hasStatistics(t *testing.T, db querier, table string) bool {
	rows, err := db.QueryContext(t.Context(), "SELECT 1 FROM main.sqlite_stat1 WHERE tbl = ?", table)
	must(t, err)
	defer rows.Close()
	found := rows.Next()
	must(t, rows.Err())
	return found
}

// A report repairs the plans of all connections, and keeps the statistics of the application's tables.
func TestPlansAfterAnalyze(t *testing.T) {
	ctx := t.Context()
	db, d := openAnalyzed(t)
	db.SetMaxOpenConns(2)
	first, err := db.Conn(ctx)
	must(t, err)
	other, err := db.Conn(ctx)
	must(t, err)
	defer other.Close()
	must(t, first.Close()) // Report gets this connection
	if !hasStatistics(t, other, "delivery_work") {
		t.Fatal("ANALYZE has left no statistics")
	}

	must(t, d.Report(ctx, 1, delivery.Report{}))
	if !hasStatistics(t, other, "orders") {
		t.Error("the application's table has lost its statistics")
	}
	checkPlans(t, db)
	checkPlans(t, other)
}

// The application's authorizer forbids one step of dropStatistics.
func TestRunWithoutTheRightToDropStatistics(t *testing.T) {
	for name, forbidden := range map[string]struct {
		action sqlite.AuthorizerActionCode
		prefix string
	}{
		"delete":      {sqlite.AuthDelete, "sqlite_stat"},
		"create view": {sqlite.AuthCreateView, ""},
		"drop view":   {sqlite.AuthDropView, ""},
		"pragma":      {sqlite.AuthPragma, "writable_schema"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				db, d := openAnalyzed(t)
				denials := 0
				authorize(t, db, func(action sqlite.AuthorizerActionCode, object, _, _, _ string) sqlite.AuthorizerReturnCode {
					if action != forbidden.action || !strings.HasPrefix(object, forbidden.prefix) {
						return sqlite.AuthorizerOK
					}
					denials++
					return sqlite.AuthorizerDeny
				})
				handleOneMessage(t, d)

				q, err := d.Queue(t.Context(), "billing", false)
				must(t, err)
				activity, err := d.Activity(t.Context(), q.ID)
				must(t, err)
				if !activity.Stopped {
					t.Errorf("the last report of Run was not stored: %+v", activity)
				}
				must(t, d.Report(t.Context(), q.ID, delivery.Report{Lease: time.Minute}))
				var views int
				must(t, db.QueryRowContext(t.Context(), "SELECT count(*) FROM sqlite_schema WHERE name = 'delivery_reload'").Scan(&views))
				if denials == 0 || views > 0 || !hasStatistics(t, db, "delivery_work") {
					t.Errorf("%d denials have left %d views; want each attempt denied and rolled back", denials, views)
				}
			})
		})
	}
}

// handleOneMessage runs the consumer "billing" on d for a minute, and expects it to handle a message.
func handleOneMessage(t *testing.T, d *Database) {
	inbox, err := delivery.New(d, delivery.Options{Consumer: "billing"})
	must(t, err)
	must(t, inbox.Migrate(t.Context()))
	handled := 0
	inbox.Handle("orders", func(context.Context, *sql.Tx, delivery.Message) error {
		handled++
		return nil
	})
	_, err = inbox.Accept(t.Context(), delivery.Message{Topic: "orders", ContentTopic: "placed"})
	must(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must(t, inbox.Run(ctx, nil))
	if handled != 1 {
		t.Errorf("handled %d messages, want 1", handled)
	}
}
