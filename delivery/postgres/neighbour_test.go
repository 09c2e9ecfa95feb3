package postgres_test

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/postgres"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

// createOldTables creates the tables in an earlier schema version, and the queue with id 1.
func (a *app[Tx]) createOldTables(version int) {
	applied := fmt.Sprintf("VALUES (%d, TRUE);", version)
	statements, _, _ := strings.Cut(a.db.SQL(), applied)
	a.run(statements + applied + "INSERT INTO delivery_queues (consumer, outgoing) VALUES ('test', FALSE)")
}

// documentedGrants returns the statements that the manual gives for the role billing_app.
func documentedGrants(t *testing.T) string {
	page, err := os.ReadFile("../../docs/delivery.md")
	check(t, err)
	grants := regexp.MustCompile(`(?m)^GRANT .*`).FindAllString(string(page), -1)
	if len(grants) == 0 {
		t.Fatal("the manual has no GRANT")
	}
	return strings.Join(grants, "\n")
}

// The changelog's downgrade to schema version 7 keeps the messages, and the tables can be migrated again.
func TestDocumentedDowngrade(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../CHANGELOG.md")
	check(t, err)
	a := viaPgx.start(t, postgrestest.Database(t))
	id := a.lease(1)
	a.run(string(regexp.MustCompile("DELETE FROM delivery_version[^`]*").Find(page)))
	a.require("SELECT max(version_id)::text FROM delivery_version", "[7]")
	a.run(oldPut)
	a.migrate().complete(id)
	a.require("SELECT max(version_id)::text FROM delivery_version", "[8]")
	a.require("SELECT count(*)::text FROM delivery_messages", "[2]")
}

// oldPut is how every earlier release stores a message without a key.
const oldPut = `SELECT delivery_put(1, ARRAY[sha256(random()::text::bytea)], '{""}', '{a}', '{orders}', '{a}')`

func TestMigrateDuringBackup(t *testing.T) { onBoth(t, duringBackup, duringBackup) }

func duringBackup[Tx any](t *testing.T, c client[Tx], url string) {
	a, ctx := c.open(t, url, postgres.Options{}, nil), waitContext(t)
	a.createOldTables(1)
	backup, err := connect(t, url).Begin(ctx)
	check(t, err)
	defer backup.Rollback(ctx)
	_, err = backup.Exec(ctx, "LOCK TABLE delivery_messages, delivery_work IN ACCESS SHARE MODE") // as pg_dump does
	check(t, err)
	migrated := make(chan error, 1)
	go func() { migrated <- a.db.Migrate(ctx) }()
	_, err = backup.Exec(ctx, awaitWaiter)
	check(t, err)
	a.run(oldPut) // must not queue behind Migrate, which waits for the backup
	a.require("SELECT max(version_id)::text FROM delivery_version", "[1]")
	check(t, errors.Join(backup.Rollback(ctx), <-migrated))
	a.require("SELECT count(*)::text FROM delivery_messages WHERE chosen_key IS NULL", "[1]")
}

// Processes of an earlier release, with the documented privileges, keep working during and after the migration. Some
// store messages, and some lock the tables in the opposite order, as a handler that enqueues does.
func TestMigrateWhileOldProcessesRun(t *testing.T) {
	t.Parallel()
	url, role := postgrestest.Database(t), `"app `+rand.Text()+`"`
	a, ctx := viaPgx.open(t, url, postgres.Options{}, nil), waitContext(t)
	a.run("ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC")
	a.createOldTables(4)
	a.run("CREATE ROLE " + role + ";" + strings.ReplaceAll(documentedGrants(t), "billing_app", role))
	old := connect(t, url)
	asOld := func(sql string) error {
		_, err := old.Exec(ctx, "SET LOCAL ROLE "+role+"; "+sql)
		return err
	}
	handle := func(handler string) error { // a claim has a transaction of its own
		return errors.Join(asOld("SELECT delivery_claim(1, 7, 1, '', '1 min')"),
			asOld("SELECT delivery_complete(7, ARRAY(SELECT id FROM delivery_work WHERE fence = 7));"+handler))
	}
	check(t, errors.Join(asOld(oldPut), handle("")))
	busy, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	for _, step := range []func() error{
		func() error { return asOld(oldPut + "; SELECT pg_sleep(0.01)") },
		func() error { return handle("SELECT pg_sleep(0.01);" + oldPut) },
	} {
		running.Go(func() {
			for busy.Err() == nil {
				if err := step(); err != nil {
					t.Errorf("a running process: %v", err)
					return
				}
			}
		})
	}
	err := a.db.Migrate(ctx)
	stop()
	running.Wait()
	check(t, errors.Join(err, handle("")))

	// This release accepts a message with a key. The earlier release must still store an exact copy with another key.
	keyed := entry(1)
	keyed.ChosenKey, keyed.Exact = "a", delivery.Alias{Identity: delivery.Identity{31: 9}}
	_, err = a.db.Accept(ctx, 1, func() []delivery.Entry { return []delivery.Entry{keyed} })
	check(t, errors.Join(err, asOld(fmt.Sprintf(`SELECT delivery_put_aliased(1, '{b}', '{""}', '{b}', '{other}', '{b}',
		'{""}', '{f}', '{1}', ARRAY['\x%s'::bytea], '{""}', '{""}')`, keyed.Exact.Identity))))
	a.require("SELECT count(*)::text FROM delivery_messages WHERE topic = 'other'", "[1]")

	// All completed messages are purged, whether they were completed before or after the migration.
	check(t, asOld("SELECT delivery_purge(1, clock_timestamp(), 1000000)"))
	a.require("SELECT count(*)::text FROM delivery_messages WHERE id NOT IN (SELECT id FROM delivery_work)", "[0]")
}

// A role with the documented privileges can do all that a process does, once the owner has migrated.
func TestDocumentedGrants(t *testing.T) {
	t.Parallel()
	url, role := postgrestest.Database(t), "app_"+strings.ToLower(rand.Text())
	viaPgx.start(t, url).run("CREATE ROLE " + role + ";" + strings.ReplaceAll(documentedGrants(t), "billing_app", role))
	a := viaPgx.start(t, url+"&role="+role)
	a.require("SELECT current_user::text", "["+role+"]")
	id := a.lease(1)
	check(t, a.db.TransactOwn(t.Context(), func(tx pgx.Tx) error {
		return a.db.Settle(t.Context(), tx, token, []delivery.Outcome{{ID: id, Action: delivery.Retry}})
	}))
	a.complete(a.lease(2))
	if n, err := a.db.Purge(t.Context(), a.queue, 0, 10); n != 1 || err != nil {
		t.Errorf("purged %d messages, %v", n, err)
	}
}

func TestHandlersReadThroughPool(t *testing.T) { onBoth(t, readThroughPool, readThroughPool) }

func TestHandlersReadThroughUnderlyingPool(t *testing.T) {
	t.Parallel()
	c := viaSQL
	c.connect = func(t *testing.T, config *pgxpool.Config, o postgres.Options) (database[*sql.Tx], func(func(*sql.Tx) error) error) {
		pool, err := pgxpool.NewWithConfig(t.Context(), config)
		check(t, err)
		t.Cleanup(pool.Close)
		db := stdlib.OpenDBFromPool(pool)
		t.Cleanup(func() { _ = db.Close() })
		return o.NewSQL(db), nil
	}
	readThroughPool(t, c, postgrestest.Database(t))
}

// Two consumers with default options share a pool of two connections. Their handlers leave one of them free.
func readThroughPool[Tx any](t *testing.T, c client[Tx], url string) {
	const messages = 4
	a := c.start(t, url+"&pool_max_conns=2")
	ctx, stop := context.WithCancel(waitContext(t))
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	read := make(chan error, 2*messages)
	var handlers atomic.Int64
	for _, consumer := range []string{"billing", "shipping"} {
		d, err := delivery.New(a.db, delivery.Options{Consumer: consumer, Batch: 1})
		check(t, err)
		check(t, d.Migrate(ctx))
		d.Handle("orders", func(ctx context.Context, tx Tx, _ delivery.Message) error {
			defer handlers.Add(-1)
			if handlers.Add(1) > 1 {
				t.Error("handlers have both connections")
			}
			err := a.exec(ctx, tx, "SELECT pg_sleep(0.02)") // so that the others begin
			if err == nil {
				_, err = a.db.Status(ctx)
			}
			read <- err
			return err
		})
		for n := range byte(messages) {
			_, err := d.Accept(ctx, delivery.Message{Topic: "orders", ContentTopic: "order", Payload: []byte{n}})
			check(t, err)
		}
		running.Go(func() { _ = d.Run(ctx, nil) })
	}
	for range cap(read) {
		select {
		case err := <-read:
			check(t, err)
		case <-ctx.Done():
			t.Fatal("the handlers are deadlocked on the pool")
		}
	}
}

// At REPEATABLE READ, each call of a handler fails, because another writer updates its row first. The message is
// postponed, with the SQLSTATE in the reason.
func TestEndlessSerializationFailure(t *testing.T) {
	t.Parallel()
	url, ctx := postgrestest.Database(t), waitContext(t)
	faster := connect(t, url)
	a := viaPgx.start(t, url+"&default_transaction_isolation=repeatable%20read")
	a.run("CREATE TABLE stock AS SELECT 0 AS n")
	d, err := delivery.New(a.db, delivery.Options{Consumer: "test", Logger: slog.New(slog.DiscardHandler)})
	check(t, err)
	check(t, d.Migrate(ctx))
	d.Handle("orders", func(ctx context.Context, tx pgx.Tx, _ delivery.Message) error {
		_, err := faster.Exec(ctx, "UPDATE stock SET n = n + 1")
		return errors.Join(err, a.exec(ctx, tx, "UPDATE stock SET n = n - 1"))
	})
	_, err = d.Accept(ctx, delivery.Message{Topic: "orders", ContentTopic: "order"})
	check(t, err)
	ctx, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { _ = d.Run(ctx, nil) })
	for tick := time.Tick(10 * time.Millisecond); ; <-tick {
		tried, err := a.db.Attempted(ctx, a.queue, "", 0)
		check(t, err)
		if tried.Overdue == 1 && strings.Contains(tried.Postponed, "40001") {
			return
		}
	}
}

// A handler of an earlier release runs throughout the migration, and that release confirms a message afterwards.
func TestMigrateWhileHandlerRuns(t *testing.T) {
	t.Parallel()
	url, ctx := postgrestest.Database(t), waitContext(t)
	a := viaPgx.open(t, url, postgres.Options{}, nil)
	a.createOldTables(4)
	a.run(strings.Repeat(oldPut+";", 7) + "SELECT delivery_claim(1, 7, 6, '', '1 min')")
	handler, err := connect(t, url).Begin(ctx)
	check(t, err)
	defer handler.Rollback(ctx)
	_, err = handler.Exec(ctx, "SELECT delivery_take(7, 6, 0)")
	check(t, err)
	check(t, a.db.Migrate(ctx))
	check(t, handler.Commit(ctx))
	a.run("DELETE FROM delivery_work WHERE id = 1; UPDATE delivery_messages SET at = at - interval '2 hours'")
	a.run("SELECT delivery_take(7, 2, 0), delivery_complete(7, '{3}')")
	_, err = a.db.Complete(ctx, 1, []int64{4})
	check(t, err)
	a.run("UPDATE delivery_work SET available_at = 'infinity' WHERE id = 7")
	_, err = a.db.(*postgres.Database).Discard(ctx, 1, []int64{7}, "")
	check(t, err)
	a.require("SELECT ids::text FROM delivery_completions ORDER BY 1", "[{2} {3} {4} {7}]")
	for _, c := range []struct {
		keep   time.Duration
		purged int
		left   string
	}{{3 * time.Hour, 0, "[1 2 3 4 5 6 7]"}, {time.Hour, 1, "[2 3 4 5 6 7]"}, {0, 5, "[5]"}} {
		if n, err := a.db.Purge(ctx, 1, c.keep, 10); n != c.purged || err != nil {
			t.Errorf("with a Keep of %v, purged %d messages, %v, want %d", c.keep, n, err, c.purged)
		}
		a.require("SELECT id::text FROM delivery_messages ORDER BY 1", c.left)
	}
}

// drain has h handle that many messages with default options, and waits until they are completed without a failure.
func drain[Tx any](t *testing.T, db delivery.Database[Tx], messages byte, h delivery.Handler[Tx]) {
	t.Helper()
	ctx, stop := context.WithCancel(waitContext(t))
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	d, err := delivery.New(db, delivery.Options{Consumer: "test"})
	check(t, err)
	check(t, d.Migrate(ctx))
	d.Handle("orders", h)
	for n := range messages {
		_, err := d.Accept(ctx, delivery.Message{Topic: "orders", ContentTopic: "order", Payload: []byte{n}})
		check(t, err)
	}
	running.Go(func() { _ = d.Run(ctx, nil) })
	for tick := time.Tick(5 * time.Millisecond); d.Stats().Completed < uint64(messages) && ctx.Err() == nil; <-tick {
	}
	if s := d.Stats(); ctx.Err() != nil || s.Failed != 0 {
		t.Errorf("got stats %+v, %v", s, ctx.Err())
	}
}

func TestHandlerCallsTransact(t *testing.T) { onBoth(t, callsTransact, callsTransact) }

// A pool of two connections admits one handler at a time. That limit must not block the handler's own call of Transact.
// With a wrapper that embeds delivery.Database, the claims go through Transact too.
func callsTransact[Tx any](t *testing.T, c client[Tx], url string) {
	a := c.start(t, url+"&pool_max_conns=2")
	type wrapper struct{ delivery.Database[Tx] }
	drain(t, wrapper{a.db}, 1, func(ctx context.Context, _ Tx, _ delivery.Message) error {
		return a.db.Transact(ctx, func(tx Tx) error { return a.exec(ctx, tx, "SELECT 1") })
	})
}

func TestSlowHandlerInPoolOfThree(t *testing.T) { onBoth(t, poolOfThree, poolOfThree) }

// A pool of three connections lets two handlers run at once: the first waits for the second.
func poolOfThree[Tx any](t *testing.T, c client[Tx], url string) {
	other := make(chan struct{})
	ran := sync.OnceFunc(func() { close(other) })
	drain(t, c.start(t, url+"&pool_max_conns=3").db, 2, func(ctx context.Context, _ Tx, m delivery.Message) error {
		if m.Payload[0] == 1 {
			ran()
		}
		select {
		case <-other:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
}
