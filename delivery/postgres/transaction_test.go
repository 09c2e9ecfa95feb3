package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/postgres"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

// open returns a queue in an empty database, and a pool of connections to it.
func open(t *testing.T) (*postgres.Database, *pgxpool.Pool, int64) {
	t.Helper()
	pool := connect(t, postgrestest.Database(t))
	db := postgres.New(pool)
	check(t, db.Migrate(t.Context()))
	q, err := db.Queue(t.Context(), "test", false)
	check(t, err)
	_, err = pool.Exec(t.Context(), "CREATE TABLE effects (n INTEGER PRIMARY KEY)")
	check(t, err)
	return db, pool, q.ID
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func entry(n byte) delivery.Entry {
	return delivery.Entry{Identity: delivery.Identity{n}, Data: []byte{n}}
}

// claim leases the messages that are due, in a transaction of its own.
func claim(t *testing.T, db *postgres.Database, queue, token int64) (ids []int64) {
	t.Helper()
	check(t, db.Transact(t.Context(), func(tx pgx.Tx) error {
		claimed, err := db.Claim(t.Context(), tx, queue, delivery.Claim{Token: token, Limit: 10, Lease: time.Minute})
		for _, c := range claimed {
			ids = append(ids, c.ID)
		}
		return err
	}))
	return ids
}

// A message whose id is lower than that of a claimed one may be committed later.
func TestLowerIDCommitsLater(t *testing.T) {
	db, _, queue := open(t)
	var first, second []delivery.Receipt
	check(t, db.Transact(t.Context(), func(tx pgx.Tx) (err error) {
		if first, err = db.Put(t.Context(), tx, queue, []delivery.Entry{entry(1)}); err != nil {
			return err
		}
		check(t, db.Transact(t.Context(), func(tx pgx.Tx) (err error) {
			second, err = db.Put(t.Context(), tx, queue, []delivery.Entry{entry(2)})
			return err
		}))
		if got := claim(t, db, queue, 1); !slices.Equal(got, []int64{second[0].ID}) {
			t.Errorf("claimed %v, want the committed message %d", got, second[0].ID)
		}
		return nil
	}))
	if first[0].ID >= second[0].ID {
		t.Fatalf("ids are %d and %d, want the first to be lower", first[0].ID, second[0].ID)
	}
	if got := claim(t, db, queue, 2); !slices.Equal(got, []int64{first[0].ID}) {
		t.Errorf("claimed %v, want %d", got, first[0].ID)
	}
}

// Accept returns no receipts if the commit fails, though the server has sent them by then.
func TestAcceptFailsAtCommit(t *testing.T) {
	db, pool, queue := open(t)
	_, err := pool.Exec(t.Context(), `CREATE FUNCTION refuse() RETURNS TRIGGER LANGUAGE plpgsql AS $$ BEGIN RAISE 'refused'; END $$;
		CREATE CONSTRAINT TRIGGER refuse AFTER INSERT ON delivery_receipts DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION refuse()`)
	check(t, err)
	receipts, err := db.Accept(t.Context(), queue, func() []delivery.Entry { return []delivery.Entry{entry(1)} })
	if err == nil || !strings.Contains(err.Error(), "refused") || receipts != nil {
		t.Errorf("got receipts %+v and error %v, want the error of the commit", receipts, err)
	}
}

// Transactions that put the same messages in different orders wait for each other, but never deadlock.
func TestPutSameMessagesAtOnce(t *testing.T) {
	db, _, queue := open(t)
	var wait sync.WaitGroup
	accepted := make([]int, 4)
	for worker := range accepted {
		wait.Go(func() {
			for round := range 20 {
				var entries []delivery.Entry
				for i := range 50 {
					entries = append(entries, entry(byte(i)))
					entries[i].Identity[1] = byte(round)
				}
				if worker%2 == 0 {
					slices.Reverse(entries)
				}
				if err := db.Transact(t.Context(), func(tx pgx.Tx) error {
					receipts, err := db.Put(t.Context(), tx, queue, entries)
					for _, r := range receipts {
						if r.Answer == delivery.Accepted {
							accepted[worker]++
						}
					}
					return err
				}); err != nil {
					t.Errorf("worker %d, round %d: %v", worker, round, err)
				}
			}
		})
	}
	wait.Wait()
	if sum := accepted[0] + accepted[1] + accepted[2] + accepted[3]; sum != 1000 {
		t.Errorf("accepted %d messages, want 1000: %v", sum, accepted)
	}
}

func TestMigrateRefuses(t *testing.T) {
	url := postgrestest.Database(t)
	if err := postgres.New(connect(t, url+"&synchronous_commit=off")).Migrate(t.Context()); err == nil || !strings.Contains(err.Error(), "synchronous_commit") {
		t.Errorf("without synchronous_commit: got error %v", err)
	}
	pool := connect(t, url)
	db := postgres.New(pool)
	check(t, db.Migrate(t.Context()))
	_, err := pool.Exec(t.Context(), "INSERT INTO delivery_version (version_id, is_applied) VALUES (99, TRUE)")
	check(t, err)
	if err := db.Migrate(t.Context()); err == nil || !strings.Contains(err.Error(), "version 99") {
		t.Errorf("tables of a later version: got error %v", err)
	}
}

// Each schema has its own messages.
func TestSchemas(t *testing.T) {
	url := postgrestest.Database(t)
	_, err := connect(t, url).Exec(t.Context(), "CREATE SCHEMA a; CREATE SCHEMA b")
	check(t, err)
	for _, schema := range []string{"a", "b"} {
		db := postgres.New(connect(t, url+"&search_path="+schema))
		check(t, db.Migrate(t.Context()))
		q, err := db.Queue(t.Context(), "test", false)
		check(t, err)
		check(t, db.Transact(t.Context(), func(tx pgx.Tx) error {
			receipts, err := db.Put(t.Context(), tx, q.ID, []delivery.Entry{entry(1)})
			if err == nil && receipts[0].Answer != delivery.Accepted {
				t.Errorf("the message is %v in schema %s", receipts[0].Answer, schema)
			}
			return err
		}))
		if got := claim(t, db, q.ID, 1); len(got) != 1 {
			t.Errorf("claimed %v in schema %s, want one message", got, schema)
		}
	}
}

// The server ends a worker's session while a handler is at work.
func TestSessionEnds(t *testing.T) {
	db, pool, queue := open(t)
	check(t, db.Transact(t.Context(), func(tx pgx.Tx) error {
		_, err := db.Put(t.Context(), tx, queue, []delivery.Entry{entry(1)})
		return err
	}))
	ids := claim(t, db, queue, 7)
	effect := func(ctx context.Context, tx pgx.Tx) error {
		_, err := tx.Exec(ctx, "INSERT INTO effects VALUES ($1)", 1)
		return err
	}
	attempt := func(handle func(tx pgx.Tx) error) error {
		return db.Transact(t.Context(), func(tx pgx.Tx) error {
			if held, err := db.Hold(t.Context(), tx, 7, ids); err != nil || len(held) != 1 {
				t.Fatalf("held %v, %v", held, err)
			}
			failed := db.Savepoint(t.Context(), tx, handle)
			return errors.Join(failed, db.Settle(t.Context(), tx, 7, []delivery.Outcome{{ID: ids[0]}}))
		})
	}
	if err := attempt(func(tx pgx.Tx) error {
		check(t, effect(t.Context(), tx))
		for alive := true; alive; { // in PostgreSQL 13, pg_terminate_backend cannot wait
			check(t, pool.QueryRow(t.Context(), "SELECT pg_terminate_backend($1)", tx.Conn().PgConn().PID()).Scan(&alive))
		}
		return nil
	}); err == nil {
		t.Error("the transaction of a lost connection worked")
	}
	check(t, attempt(func(tx pgx.Tx) error { return effect(t.Context(), tx) })) // the first insert was rolled back
}

// Handlers write one after another in a transaction, and some fail in their first statement.
func TestSavepoints(t *testing.T) {
	db, pool, _ := open(t)
	ctx := t.Context()
	insert := func(n int) func(pgx.Tx) error {
		return func(tx pgx.Tx) error { _, err := tx.Exec(ctx, "INSERT INTO effects VALUES ($1)", n); return err }
	}
	for _, round := range []int{0, 100} { // in round 0 the connection has not prepared the statements
		check(t, db.Transact(ctx, func(tx pgx.Tx) error {
			for i, c := range []struct {
				handle func(pgx.Tx) error
				fails  bool
			}{
				{handle: insert(round + 1)},
				{handle: insert(round + 1), fails: true},
				{handle: insert(round + 2)},
				{handle: func(tx pgx.Tx) error { _, err := tx.Exec(ctx, "INSERT INTO nowhere VALUES ($1)", 1); return err }, fails: true},
				{handle: func(tx pgx.Tx) error { _ = insert(round + 2)(tx); return nil }, fails: true},
				{handle: func(tx pgx.Tx) error { return errors.Join(insert(round+3)(tx), errors.New("no")) }, fails: true},
				{handle: func(tx pgx.Tx) error {
					_, err := tx.Conn().Exec(ctx, "INSERT INTO effects VALUES ($1)", round+4)
					return errors.Join(err, errors.New("no"))
				}, fails: true},
				{handle: func(tx pgx.Tx) error { return pgx.BeginFunc(ctx, tx, insert(round+5)) }},
				{handle: func(tx pgx.Tx) error { return tx.Commit(ctx) }, fails: true},
				{handle: func(tx pgx.Tx) error {
					return errors.Join(insert(round+6)(tx), db.Savepoint(ctx, tx, insert(round+7)))
				}},
				{handle: func(pgx.Tx) error { return nil }},
			} {
				if err := db.Savepoint(ctx, tx, c.handle); (err != nil) != c.fails {
					t.Errorf("round %d, handler %d: got error %v", round, i, err)
				}
			}
			return nil
		}))
	}
	rows, _ := pool.Query(ctx, "SELECT n FROM effects ORDER BY n")
	got, err := pgx.CollectRows(rows, pgx.RowTo[int])
	check(t, err)
	if want := "[1 2 5 6 7 101 102 105 106 107]"; fmt.Sprint(got) != want {
		t.Errorf("got effects %v, want %s", got, want)
	}
}

// Whatever the second handler in a transaction does, the first handler's effect is committed if and only if Transact
// succeeds.
func TestHandlersShareTransaction(t *testing.T) {
	db, pool, _ := open(t)
	ctx := t.Context()
	const insert = "INSERT INTO effects VALUES ($1)"
	var n int // effect of the first handler
	for _, c := range []struct {
		name   string
		handle func(ctx context.Context, end func(), tx pgx.Tx) error
	}{
		{"ended context", func(ctx context.Context, end func(), tx pgx.Tx) error {
			end()
			_, err := tx.Exec(ctx, insert, 1000)
			return err
		}},
		{"ended context, new statement", func(ctx context.Context, end func(), tx pgx.Tx) error {
			end()
			_, err := tx.Exec(ctx, "INSERT INTO effects SELECT $1", 1000)
			return err
		}},
		{"bad argument", func(ctx context.Context, _ func(), tx pgx.Tx) error {
			_, err := tx.Exec(ctx, insert, func() {})
			return err
		}},
		{"option", func(ctx context.Context, _ func(), tx pgx.Tx) error {
			_, err := tx.Exec(ctx, insert, pgx.QueryExecModeExec, 1000)
			check(t, err)
			return errors.New("no")
		}},
		{"rollback", func(ctx context.Context, _ func(), tx pgx.Tx) error {
			_, err := tx.Exec(ctx, "ROLLBACK")
			return err
		}},
		{"commit", func(ctx context.Context, _ func(), tx pgx.Tx) error {
			_, err := tx.Exec(ctx, "UPDATE effects SET n = 1000 WHERE FALSE; COMMIT")
			return err
		}},
	} {
		n++
		err := db.Transact(ctx, func(tx pgx.Tx) error {
			check(t, db.Savepoint(ctx, tx, func(tx pgx.Tx) error { _, err := tx.Exec(ctx, insert, n); return err }))
			ctx, end := context.WithCancel(ctx)
			defer end()
			_ = db.Savepoint(t.Context(), tx, func(tx pgx.Tx) error { return c.handle(ctx, end, tx) })
			_, err := tx.Exec(t.Context(), "SELECT 1") // stands in for the worker's Settle
			return err
		})
		var committed bool
		check(t, pool.QueryRow(ctx, "SELECT EXISTS (SELECT FROM effects WHERE n = $1)", n).Scan(&committed))
		if committed != (err == nil) {
			t.Errorf("%s: the transaction returned error %v, and the first handler's effect is there: %t", c.name, err, committed)
		}
	}
}

// Statements that were planned while the tables were empty must stay cheap when the tables grow: they read neither the
// rows of all 5,000 tenants nor the dead messages.
func TestPlansOfEmptyTables(t *testing.T) {
	url := postgrestest.Database(t) + "&pool_max_conns=1"
	pool := connect(t, url)
	db := postgres.New(pool)
	check(t, db.Migrate(t.Context()))
	q, err := db.Queue(t.Context(), "test", false)
	check(t, err)
	step := func(token int64, n byte) (read int) {
		check(t, db.Transact(t.Context(), func(tx pgx.Tx) error {
			for range 2 { // the second is a duplicate
				_, err := db.Put(t.Context(), tx, q.ID, []delivery.Entry{entry(n)})
				check(t, err)
			}
			claimed, err := db.Claim(t.Context(), tx, q.ID, delivery.Claim{Token: token, Limit: 10, Lease: time.Minute})
			check(t, err)
			var ids []int64
			var outcomes []delivery.Outcome
			for _, c := range claimed {
				ids, outcomes = append(ids, c.ID), append(outcomes, delivery.Outcome{ID: c.ID})
			}
			_, err = db.Hold(t.Context(), tx, token, ids)
			check(t, err)
			check(t, db.Settle(t.Context(), tx, token, outcomes))
			return tx.QueryRow(t.Context(), `SELECT sum(seq_tup_read + coalesce(idx_tup_fetch, 0))::int
				FROM pg_stat_xact_user_tables WHERE relname LIKE 'delivery%'`).Scan(&read)
		}))
		return read
	}
	step(1, 1)
	_, err = pool.Exec(t.Context(), fmt.Sprintf(`
		INSERT INTO delivery_receipts SELECT %[1]d, sha256(n::text::bytea), '', '', n, now() FROM generate_series(1001, 16000) AS n;
		INSERT INTO delivery_messages SELECT %[1]d, n, now(), sha256(n::text::bytea), '', '' FROM generate_series(1001, 16000) AS n;
		INSERT INTO delivery_work (queue, id, available_at, tenant) SELECT %[1]d, n, now(), n::text::bytea FROM generate_series(1001, 6000) AS n;
		INSERT INTO delivery_work (queue, id, available_at, tenant, ready) SELECT %[1]d, n, 'infinity', '', FALSE FROM generate_series(6001, 16000) AS n`, q.ID))
	check(t, err)
	if read := step(2, 2); read > 500 {
		t.Errorf("10 messages cost %d rows read", read)
	}
}

// Handlers that change the same rows in different orders deadlock. That is not a failed attempt, so each message takes
// effect although Options.Attempts is 1.
func TestDeadlocks(t *testing.T) {
	const messages = 60
	db, pool, _ := open(t)
	ctx := t.Context()
	_, err := pool.Exec(ctx, `DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET deadlock_timeout = 5', current_database()); END $$`)
	check(t, err)
	pool.Reset()
	_, err = pool.Exec(ctx, "CREATE TABLE stock (item INTEGER PRIMARY KEY, n INTEGER NOT NULL DEFAULT 0); INSERT INTO stock VALUES (0), (1)")
	check(t, err)
	d, err := delivery.New(db, delivery.Options{Consumer: "stock", Attempts: 1, Batch: 7})
	check(t, err)
	check(t, d.Migrate(ctx))
	var calls atomic.Int64
	both := make(chan struct{}) // closed when two handlers have changed one row each
	d.Handle("orders", func(ctx context.Context, tx pgx.Tx, m delivery.Message) error {
		for i := range 2 {
			if _, err := tx.Exec(ctx, "UPDATE stock SET n = n + 1 WHERE item = $1", (int(m.Payload[0])+i)%2); err != nil {
				return err
			}
			if i == 0 && calls.Add(1) == 2 {
				close(both)
			}
			<-both
		}
		return nil
	})
	for i := range messages {
		_, err := d.Accept(ctx, delivery.Message{Topic: "orders", ContentTopic: "/shop/1/order/json", Payload: []byte{byte(i)}})
		check(t, err)
	}
	running, stop := context.WithCancel(ctx)
	stopped := make(chan error, 1)
	go func() { stopped <- d.Run(running, nil) }()
	for pending := 1; pending > 0; {
		in, _, err := d.Status(ctx)
		check(t, err)
		pending = in.Pending
	}
	stop()
	check(t, <-stopped)
	var least int
	check(t, pool.QueryRow(ctx, "SELECT min(n) FROM stock").Scan(&least))
	if s := d.Stats(); least != messages || s.Buried > 0 {
		t.Errorf("%d of %d effects, %d messages died", least, messages, s.Buried)
	}
}
