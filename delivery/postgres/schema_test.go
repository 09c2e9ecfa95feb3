package postgres_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/postgres"
)

const (
	schemasSQL = `SELECT schemaname::text FROM pg_tables WHERE tablename = 'delivery_receipts' ORDER BY 1`
	// unpinnedSQL lists the functions that depend on the search path of their caller.
	unpinnedSQL = `SELECT proname::text FROM pg_proc WHERE proname LIKE 'delivery\_%'
		AND format('search_path=%s, pg_temp', pronamespace::regnamespace) <> ALL (coalesce(proconfig, '{}'))`
)

func TestSearchPathOfTransaction(t *testing.T) { onBoth(t, pathOfTransaction, pathOfTransaction) }

// Neither the search path nor a temporary table of the same name diverts a statement.
func pathOfTransaction[Tx any](t *testing.T, c client[Tx], url string) {
	a, ctx := c.start(t, url), t.Context()
	check(t, a.begin(func(tx Tx) error {
		check(t, a.exec(ctx, tx, "SET LOCAL search_path = ''; CREATE TEMPORARY TABLE delivery_work () ON COMMIT DROP"))
		receipts, err := a.db.Put(ctx, tx, a.queue, []delivery.Entry{entry(1), entry(2)})
		check(t, err)
		_, err = a.db.Claim(ctx, tx, a.queue, delivery.Claim{Token: token, Limit: 2, Lease: time.Hour})
		check(t, err)
		_, err = a.db.Hold(ctx, tx, token, []int64{receipts[0].ID})
		check(t, err)
		return a.db.Settle(ctx, tx, token, []delivery.Outcome{{ID: receipts[0].ID}, {ID: receipts[1].ID, Action: delivery.Bury, Reason: `"a\b", {c}`}})
	}))
	a.require("SELECT reason FROM delivery_work JOIN delivery_history ON message = id", `["a\b", {c}]`)
	a.require(unpinnedSQL, "[delivery_pin]")
}

func TestTablesAreFoundInSearchPath(t *testing.T) { onBoth(t, tablesAreFound, tablesAreFound) }

func tablesAreFound[Tx any](t *testing.T, c client[Tx], url string) {
	operator := c.open(t, url, postgres.Options{}, nil)
	if _, err := operator.db.Status(t.Context()); err == nil {
		t.Error("a database without tables has a status")
	}
	a := c.start(t, url)
	a.accept(1)
	a.run("CREATE SCHEMA AUTHORIZATION CURRENT_USER") // this schema precedes public in the default search path
	if r := c.start(t, url).accept(1); r.Answer != delivery.Duplicate {
		t.Errorf("behind a new schema the message is %v", r.Answer)
	}
	if all, err := operator.db.Status(t.Context()); err != nil || len(all) != 1 || all[0].Pending != 1 {
		t.Errorf("without Migrate: got status %v and error %v", all, err)
	}
	a.require(schemasSQL, "[public]")

	a.run("ALTER SCHEMA public RENAME TO moved")
	if r := c.start(t, url+"&search_path=moved").accept(1); r.Answer != delivery.Duplicate {
		t.Errorf("in a renamed schema the message is %v", r.Answer)
	}
}

func TestSchemaOption(t *testing.T) { onBoth(t, schemaOption, schemaOption) }

func schemaOption[Tx any](t *testing.T, c client[Tx], url string) {
	c.start(t, url).accept(1)
	migrated := c.open(t, url, postgres.Options{Schema: `A.b "c" 'd' $1 %s`}, nil).migrate()
	scripted := c.open(t, url, postgres.Options{Schema: "By SQL"}, nil)
	check(t, scripted.begin(func(tx Tx) error {
		err := scripted.exec(t.Context(), tx, scripted.db.SQL())
		scripted.requireIn(tx, "SHOW search_path", `["$user", public]`)
		return err
	}))
	scripted.require(unpinnedSQL, "[delivery_pin delivery_pin delivery_pin]")
	for _, a := range []*app[Tx]{migrated, scripted.migrate()} {
		a.complete(a.lease(1))
	}
	migrated.require(schemasSQL, `[A.b "c" 'd' $1 %s By SQL public]`)
	migrated.require("SELECT count(*)::text FROM public.delivery_work", "[1]")

	for _, a := range []*app[Tx]{
		c.open(t, url, postgres.Options{Schema: strings.Repeat("x", 64)}, nil),
		c.open(t, url+"&search_path=nowhere", postgres.Options{}, nil),
	} {
		if err := a.db.Migrate(t.Context()); err == nil || !strings.Contains(err.Error(), "Options.Schema") {
			t.Errorf("got error %v, want one that names the option", err)
		}
	}
}

func TestMigrateDuringOldMigration(t *testing.T) { onBoth(t, duringOldMigration, duringOldMigration) }

// The first release migrates to version 1 while it holds a session-level advisory lock. Migrate must wait for it.
func duringOldMigration[Tx any](t *testing.T, c client[Tx], url string) {
	a, ctx := c.open(t, url+serializable, postgres.Options{}, nil), waitContext(t)
	old, err := connect(t, url).Acquire(ctx)
	check(t, err)
	defer old.Release()
	run := func(sql string) error { _, err := old.Exec(ctx, sql); return err }
	check(t, run("SELECT pg_advisory_lock(hashtext('delivery_version'))"))
	migrated := make(chan error, 1)
	go func() { migrated <- a.db.Migrate(ctx) }()
	const applied = "VALUES (1, TRUE);"
	first, _, _ := strings.Cut(a.db.SQL(), applied)
	check(t, errors.Join(run(awaitWaiter), run(first+applied), run("SELECT pg_advisory_unlock_all()"), <-migrated))
	a.require("SELECT version_id::text FROM delivery_version WHERE version_id <= 2 ORDER BY id", "[0 1 2]")
}
