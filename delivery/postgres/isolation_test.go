package postgres_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/msgpath/msgpath/delivery"
)

const serializable = "&default_transaction_isolation=serializable"

func TestTransactionSettings(t *testing.T) { onBoth(t, transactionSettings, transactionSettings) }

// Handlers get the application's isolation level. They keep its timeouts too, if those expire before the handler's
// deadline.
func transactionSettings[Tx any](t *testing.T, c client[Tx], url string) {
	a := c.start(t, url+serializable+"&statement_timeout=2min&pool_max_conns=1")
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	for name, transact := range transactions[Tx]() {
		level := "[serializable]"
		if name == "TransactOwn" {
			level = "[read committed]"
		}
		check(t, transact(a, ctx, a.lease(byte(len(name))), func(tx Tx) error {
			a.requireIn(tx, "SHOW transaction_isolation", level)
			a.requireIn(tx, "SHOW statement_timeout", "[2min]")
			a.requireIn(tx, `SELECT (current_setting('idle_in_transaction_session_timeout')::interval BETWEEN '50min' AND '61min')::text`, "[true]")
			a.requireIn(tx, "SHOW search_path", `["$user", public]`)
			a.requireIn(tx, "SHOW enable_seqscan", "[on]")
			return nil
		}))
	}
	a.require(`SELECT name FROM pg_settings WHERE source = 'session'`, "[]")
}

func TestSerializationFailureIsErrGaveWay(t *testing.T) {
	onBoth(t, failsToSerialize, failsToSerialize)
}

// A serialization failure is ErrGaveWay wherever it happens.
func failsToSerialize[Tx any](t *testing.T, c client[Tx], url string) {
	a, ctx := c.start(t, url+serializable), t.Context()
	a.run("CREATE TABLE a AS SELECT 0 AS n; CREATE TABLE b AS SELECT 0 AS n")
	id := a.lease(1)
	require := func(where string, err error) {
		t.Helper()
		if !errors.Is(err, delivery.ErrGaveWay) {
			t.Errorf("%s: got error %v, want ErrGaveWay", where, err)
		}
	}
	for _, name := range []string{"Transact", "TransactMessage"} {
		transact := transactions[Tx]()[name]
		require(name+", statement", transact(a, ctx, id, func(tx Tx) error {
			a.run("UPDATE a SET n = n + 1")
			return a.exec(ctx, tx, "UPDATE a SET n = n + 1")
		}))
		require(name+", commit", transact(a, ctx, id, func(tx Tx) error {
			check(t, a.exec(ctx, tx, "UPDATE a SET n = (SELECT n FROM b)"))
			a.run("UPDATE b SET n = (SELECT n FROM a)")
			return nil
		}))
	}
	require("Hold", a.db.Transact(ctx, func(tx Tx) error {
		check(t, a.exec(ctx, tx, "SELECT"))
		check(t, a.db.Renew(ctx, token, time.Hour))
		_, err := a.db.Hold(ctx, tx, token, []int64{id})
		return err
	}))
	a.complete(id)
}

func TestConcurrentAcceptAtSerializable(t *testing.T) { onBoth(t, acceptWaits, acceptWaits) }

// Accept waits for a transaction that stores the same message, and then sees its receipt. It must not fail
// with ErrGaveWay, even if the application's isolation level is serializable.
func acceptWaits[Tx any](t *testing.T, c client[Tx], url string) {
	a, ctx := c.start(t, url+serializable), waitContext(t)
	var receipts []delivery.Receipt
	accepted := make(chan error, 1)
	check(t, a.begin(func(tx Tx) error {
		if _, err := a.db.Put(ctx, tx, a.queue, []delivery.Entry{entry(1)}); err != nil {
			return err
		}
		go func() {
			var err error
			receipts, err = a.db.Accept(ctx, a.queue, func() []delivery.Entry { return []delivery.Entry{entry(1)} })
			accepted <- err
		}()
		return a.exec(ctx, tx, awaitWaiter)
	}))
	if err := <-accepted; err != nil || receipts[0].Answer != delivery.Duplicate {
		t.Errorf("got receipts %v and error %v, want a duplicate", receipts, err)
	}
}

// awaitWaiter is a statement that returns once another session waits for a lock of the session that runs it.
const awaitWaiter = `DO $$ BEGIN
	WHILE NOT EXISTS (SELECT FROM pg_locks WHERE NOT granted AND pg_backend_pid() = ANY (pg_blocking_pids(pid))) LOOP
		PERFORM pg_sleep(0.005);
	END LOOP;
END $$`

func TestEnqueueAtAnyIsolationLevel(t *testing.T) { onBoth(t, enqueueAtAnyLevel, enqueueAtAnyLevel) }

// Enqueueing different messages adds no conflict between the application's transactions.
func enqueueAtAnyLevel[Tx any](t *testing.T, c client[Tx], url string) {
	a := c.start(t, url)
	var n byte
	put := func(tx Tx) error {
		n++
		_, err := a.db.Put(t.Context(), tx, a.queue, []delivery.Entry{entry(n)})
		return err
	}
	for _, level := range []string{"REPEATABLE READ", "SERIALIZABLE"} {
		set := func(tx Tx) error { return a.exec(t.Context(), tx, "SET TRANSACTION ISOLATION LEVEL "+level) }
		check(t, a.begin(func(tx Tx) error {
			return errors.Join(set(tx), put(tx), a.begin(func(tx Tx) error { return errors.Join(set(tx), put(tx)) }), put(tx))
		}))
	}
	a.require("SELECT count(*)::text FROM delivery_work", "[6]")
}

func TestTransactMessage(t *testing.T) { onBoth(t, transactMessage, transactMessage) }

func transactMessage[Tx any](t *testing.T, c client[Tx], url string) {
	a, ctx := c.start(t, url+"&pool_max_conns=1"), t.Context()
	a.run("CREATE TABLE effects (n INTEGER PRIMARY KEY)")
	id := a.lease(1)
	effect := func(tx Tx) error { return a.exec(ctx, tx, "INSERT INTO effects VALUES (1)") }
	// MP001 is the SQLSTATE of a lost lease. If a handler raises it, that is an ordinary error.
	for name, write := range map[string]func(Tx) error{
		"error":         func(tx Tx) error { return errors.Join(effect(tx), errors.New("no")) },
		"ignored error": func(tx Tx) error { _, _ = effect(tx), effect(tx); return nil },
		"lease's code":  func(tx Tx) error { return a.exec(ctx, tx, "DO $$ BEGIN RAISE SQLSTATE 'MP001'; END $$") },
	} {
		if a.db.TransactMessage(ctx, token, id, write) == nil {
			t.Errorf("%s: got no error", name)
		}
	}
	func() {
		defer func() { _ = recover() }()
		_ = a.db.TransactMessage(ctx, token, id, func(tx Tx) error { panic(effect(tx)) })
		t.Error("the panic was lost")
	}()
	check(t, a.db.TransactMessage(ctx, token+1, id, effect)) // another claim's token, so effect must not run
	a.require("SELECT count(*)::text FROM effects UNION ALL SELECT count(*)::text FROM delivery_work", "[0 1]")

	// A handler's settings do not affect the statements that complete its message.
	check(t, a.db.TransactMessage(ctx, token, id, func(tx Tx) error {
		return errors.Join(effect(tx), a.exec(ctx, tx, "SET LOCAL search_path = ''; SET LOCAL ROLE pg_monitor; SET TRANSACTION READ ONLY"))
	}))
	a.require("SELECT count(*)::text FROM delivery_completions", "[1]")
	a.require("SELECT count(*)::text FROM effects UNION ALL SELECT count(*)::text FROM delivery_work", "[1 0]")
}
