package main

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/msgpath/msgpath/cmd/internal/scripttest"
	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/postgres"
	"github.com/msgpath/msgpath/delivery/sqlite"
	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

// TestDelivery runs testdata/delivery.txtar on each kind of database.
func TestDelivery(t *testing.T) {
	t.Run("sqlite", func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "billing.db")
		db, err := sqlite.Open(file)
		if err != nil {
			t.Fatal(err)
		}
		fillBillingInbox(t, sqlite.New(db))
		if err := db.Close(); err != nil {
			t.Fatal(err)
		}
		runDeliveryScript(t, "sqlite:"+file, "sqlite:"+file)
	})
	t.Run("postgres", func(t *testing.T) {
		url := postgrestest.Database(t)
		pool, err := pgxpool.New(t.Context(), url)
		if err != nil {
			t.Fatal(err)
		}
		fillBillingInbox(t, postgres.New(pool))
		pool.Close()
		runDeliveryScript(t, url, "DATABASE") // the URL has a password
	})
}

func runDeliveryScript(t *testing.T, database, printedName string) {
	testscript.Run(t, testscript.Params{
		Files:               []string{"testdata/delivery.txtar"},
		RequireExplicitExec: true,
		Cmds:                map[string]func(*testscript.TestScript, bool, []string){"exits": scripttest.Exits},
		Setup: func(e *testscript.Env) error {
			e.Setenv("DATABASE", database)
			e.Setenv("SHOWN", printedName)
			e.Setenv("REFUSED", testutil.ReservePort(t).String())
			return nil
		},
	})
}

// fillBillingInbox has the consumer "billing" accept seven messages. Message 1 is completed and its payload deleted; 2
// is completed; 3, 4 and 6 are dead; 5 and 7 have failed once.
func fillBillingInbox[Tx any](t *testing.T, db delivery.Database[Tx]) {
	ctx := t.Context()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	d, err := delivery.New(db, delivery.Options{Consumer: "billing"})
	check(err)
	check(d.Migrate(ctx))
	d.Handle("orders", func(context.Context, Tx, delivery.Message) error { return nil })
	queue, err := db.Queue(ctx, "billing", false)
	check(err)
	for i, outcome := range []delivery.Outcome{
		{Action: delivery.Done},
		{Action: delivery.Done},
		{Action: delivery.Bury, Reason: "no customer 4711\nin \x1b[31mtable customers"},
		{Action: delivery.Bury, Reason: strings.Repeat("connection refused ", 10)},
		{Action: delivery.Retry, Reason: "tax table is locked", After: time.Hour},
		{Action: delivery.Bury, Reason: "not JSON"},
		{Action: delivery.Retry, Reason: "tax table is locked", After: time.Hour},
	} {
		order := delivery.Message{Topic: "orders", ContentTopic: "/shop/1/order/json", Payload: fmt.Appendf(nil, `{"number": %d}`, i+1)}
		if i == 3 {
			order.Payload = bytes.Repeat([]byte{0xff, 0}, 512) // twice as much as the command prints
		}
		_, err := d.Accept(ctx, order)
		check(err)
		check(db.Transact(ctx, func(tx Tx) error {
			claimed, err := db.Claim(ctx, tx, queue.ID, delivery.Claim{Token: 1, Limit: 1, Lease: time.Minute})
			if err != nil {
				return err
			}
			outcome.ID = claimed[0].ID
			return db.Settle(ctx, tx, 1, []delivery.Outcome{outcome})
		}))
		for purged := 0; i == 0 && purged == 0; { // Purge may delete nothing in the same millisecond as Accept
			purged, err = db.Purge(ctx, queue.ID, 0, 1)
			check(err)
		}
	}
}
