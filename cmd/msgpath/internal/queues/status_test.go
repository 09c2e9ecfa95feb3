package queues

import (
	"database/sql"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/sqlite"
)

// withOrder creates a database whose outbox has one message and the status report r, runs the SQL statements on it,
// and returns its address for Open.
func withOrder(t *testing.T, r delivery.Report, statements string) string {
	t.Helper()
	ctx := t.Context()
	file := filepath.Join(t.TempDir(), "shop.db")
	db, err := sqlite.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	tables := sqlite.New(db)
	d, err := delivery.New(tables, delivery.Options{Consumer: "shop"})
	if err == nil {
		err = d.Migrate(ctx)
	}
	if err != nil {
		t.Fatal(err)
	}
	outbox, err := tables.Queue(ctx, "shop", true)
	if err := errors.Join(err, tables.Report(ctx, outbox.ID, r), tables.Transact(ctx, func(tx *sql.Tx) error {
		_, err := d.Enqueue(ctx, tx, delivery.Message{Topic: "orders", ContentTopic: "/shop/1/order/json"})
		if err == nil {
			_, err = tx.ExecContext(ctx, statements)
		}
		return err
	})); err != nil {
		t.Fatal(err)
	}
	return "sqlite:" + file
}

func TestShow(t *testing.T) {
	const ( // each moves a timestamp back by four leases of one minute
		old    = "UPDATE delivery_messages SET at = at - 240000;"
		idle   = "UPDATE delivery_queues SET since = since - 240000;"
		silent = "UPDATE delivery_queues SET reported_at = reported_at - 240000;"
	)
	noPeers := delivery.Trouble{Cause: delivery.CauseUnpublished, Detail: "no peers"}
	for name, c := range map[string]struct {
		report     delivery.Report
		statements string
		code       int
		want       string
	}{
		"young":                 {delivery.Report{}, idle + silent, 0, "No message is dead or stalled."},
		"long queue that moves": {delivery.Report{Progressed: true}, old + idle, 0, "No message is dead or stalled."},
		"brief trouble":         {delivery.Report{Trouble: noPeers}, idle, 0, "shop out: no peers"},
		"lasting trouble":       {delivery.Report{Trouble: noPeers}, old + idle, 1, "shop out: 1 stalled: no peers"},
		"no progress":           {delivery.Report{}, old + idle, 1, "1 stalled: the application runs"},
		"no process":            {delivery.Report{}, old + idle + silent, 1, "1 stalled: no process has worked"},
		"inbox vanished":        {delivery.Report{}, "UPDATE delivery_queues SET lease = 60000, reported_at = since - 240000 WHERE NOT outgoing", 1, "shop in: no process has worked"},
		"not migrated":          {delivery.Report{}, old + "ALTER TABLE delivery_queues DROP COLUMN lease", 1, "wait for too long"},
	} {
		t.Run(name, func(t *testing.T) {
			c.report.Lease = time.Minute
			q, err := Open(t.Context(), withOrder(t, c.report, c.statements), "")
			if err != nil {
				t.Fatal(err)
			}
			defer q.Close()
			var printed strings.Builder
			out := Output{Stdout: &printed}
			if err := q.Show(t.Context(), &out); err != nil || out.Code != c.code || !strings.Contains(printed.String(), c.want) {
				t.Errorf("got code %d, error %v and\n%s\nwant code %d and %q", out.Code, err, &printed, c.code, c.want)
			}
		})
	}
}
