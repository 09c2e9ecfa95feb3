package drivers

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"
	_ "github.com/lib/pq"              // the driver "postgres"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/deliverytest"
	"github.com/msgpath/msgpath/delivery/postgres"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

func TestMain(m *testing.M) { os.Exit(postgrestest.Main(m).Run()) }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// waitContext returns a context that bounds the wait for what must happen within a second or two.
func waitContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	t.Cleanup(cancel)
	return ctx
}

func connect(t *testing.T, url string, connections int) *sql.DB {
	t.Helper()
	db, err := sql.Open("postgres", url)
	check(t, err)
	db.SetMaxOpenConns(connections)
	db.SetMaxIdleConns(connections)
	t.Cleanup(func() { _ = db.Close() })
	return db
}

func exec(ctx context.Context, tx *sql.Tx, sql string) error {
	_, err := tx.ExecContext(ctx, sql)
	return err
}

func TestPq(t *testing.T) {
	b := deliverytest.Backend[*sql.Tx]{
		Open: func(t *testing.T) delivery.Database[*sql.Tx] {
			return postgres.NewSQL(connect(t, postgrestest.Database(t), 8))
		},
		Exec: exec,
		Query: func(ctx context.Context, tx *sql.Tx, sql string) (values []string, err error) {
			rows, err := tx.QueryContext(ctx, sql)
			if err != nil {
				return nil, err
			}
			defer rows.Close()
			for rows.Next() {
				values = append(values, "")
				if err := rows.Scan(&values[len(values)-1]); err != nil {
					return nil, err
				}
			}
			return values, rows.Err()
		},
	}
	t.Run("Database", func(t *testing.T) { deliverytest.Exercise(t, b) })
	t.Run("Delivery", func(t *testing.T) { deliverytest.ExerciseDelivery(t, b) })
}

func TestPqSerializationFailure(t *testing.T) {
	db := postgres.NewSQL(connect(t, postgrestest.Database(t), 1))
	err := db.Transact(t.Context(), func(tx *sql.Tx) error {
		return exec(t.Context(), tx, "DO $$ BEGIN RAISE serialization_failure; END $$")
	})
	if !errors.Is(err, delivery.ErrGaveWay) {
		t.Errorf("got error %v, want ErrGaveWay", err)
	}
}

// Connections to a standby are dropped, so that the next ones can reach the new primary.
func TestStandbyConnectionsAreDropped(t *testing.T) {
	server := postgrestest.Start(t)
	check(t, postgres.NewSQL(connect(t, server.URL(), 1)).Migrate(t.Context()))
	check(t, server.Demote(t.Context()))
	for _, driver := range []string{"postgres", "pgx"} {
		pool, err := sql.Open(driver, server.URL())
		check(t, err)
		defer pool.Close()
		first, err := pool.Conn(t.Context())
		check(t, err)
		check(t, errors.Join(pool.PingContext(t.Context()), first.Close())) // leaves two idle connections
		_, err = postgres.NewSQL(pool).Queue(t.Context(), "test", false)
		if open := pool.Stats().OpenConnections; err == nil || open > 0 {
			t.Errorf("%s: got error %v, and %d connections are open", driver, err, open)
		}
	}
}

// When its context ends, even a handler that ignores this loses its lock and the pool's only connection.
func TestPqHandlerIgnoresContext(t *testing.T) {
	const lock = "SELECT pg_advisory_xact_lock(1)"
	for _, last := range []string{"SELECT", "SELECT pg_sleep(600)"} {
		url := postgrestest.Database(t)
		db := postgres.NewSQL(connect(t, url, 1))
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		released := make(chan struct{})
		go func() {
			ended <- db.Transact(ctx, func(tx *sql.Tx) error {
				_ = exec(context.Background(), tx, lock+"; "+last)
				<-released
				return nil
			})
		}()
		watcher, waiting := connect(t, url, 1), waitContext(t)
		for locked := false; !locked; {
			check(t, watcher.QueryRowContext(waiting, `SELECT EXISTS (SELECT FROM pg_locks JOIN pg_stat_activity USING (pid)
				WHERE locktype = 'advisory' AND datname = current_database())`).Scan(&locked))
		}
		cancel()
		check(t, db.Transact(waiting, func(tx *sql.Tx) error { return exec(waiting, tx, lock) }))
		close(released)
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("%s: the transaction ended with %v", last, err)
		}
	}
}

// With lib/pq the server cannot be asked for locks. A lock cycle through the pool is broken nevertheless.
func TestPqLockCycle(t *testing.T) {
	const lock = "SELECT pg_advisory_xact_lock(1)"
	db, ctx := connect(t, postgrestest.Database(t), 2), waitContext(t)
	d, err := delivery.New(postgres.NewSQL(db), delivery.Options{Consumer: "test"})
	check(t, err)
	check(t, d.Migrate(ctx))
	wrote := make(chan error, 1)
	d.Handle("orders", func(handlerCtx context.Context, tx *sql.Tx, _ delivery.Message) error {
		if d.Stats().Repeated > 0 {
			return nil
		}
		if err := exec(handlerCtx, tx, lock); err != nil {
			return err
		}
		writer, err := db.Conn(handlerCtx)
		if err != nil {
			return err
		}
		go func() {
			_, err := writer.ExecContext(ctx, lock)
			wrote <- errors.Join(err, writer.Close())
		}()
		return db.PingContext(handlerCtx)
	})
	_, err = d.Accept(ctx, delivery.Message{Topic: "orders", ContentTopic: "order"})
	check(t, err)
	running, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- d.Run(running, nil) }()
	for tick := time.Tick(5 * time.Millisecond); d.Stats().Completed == 0 && ctx.Err() == nil; <-tick {
	}
	stop()
	check(t, errors.Join(<-wrote, <-ended))
	if s := d.Stats(); s.Completed != 1 || s.Repeated != 1 || s.Failed != 0 {
		t.Errorf("got stats %+v, want one repeat and no failure", s)
	}
}

// fillPool leaves n idle connections in db.
func fillPool(t *testing.T, db *sql.DB, n int) {
	for range n {
		conn, err := db.Conn(t.Context())
		check(t, err)
		defer conn.Close()
	}
}

// lib/pq does not notice that the server has ended an idle connection until it uses it.
func TestPqAcceptAfterSessionsEnded(t *testing.T) {
	const connections = 5
	ctx := waitContext(t)
	url := postgrestest.Database(t)
	db := connect(t, url, connections)
	d, err := delivery.New(postgres.NewSQL(db), delivery.Options{Consumer: "test"})
	check(t, err)
	check(t, d.Migrate(ctx))
	d.Handle("orders", func(context.Context, *sql.Tx, delivery.Message) error { return nil })
	admin := connect(t, url, 1)
	for _, want := range []delivery.Answer{delivery.Accepted, delivery.Duplicate} {
		fillPool(t, db, connections)
		for left := connections; left > 0; {
			check(t, admin.QueryRowContext(ctx, `SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity
				WHERE datname = current_database() AND pid <> pg_backend_pid()`).Scan(&left))
		}
		receipt, err := d.Accept(ctx, delivery.Message{Topic: "orders", ContentTopic: "order", Key: "order-1"})
		if err != nil || receipt.Answer != want {
			t.Errorf("got %v, %v, want %v", receipt.Answer, err, want)
		}
	}
}

// A transaction that loses its connection after it has begun is not repeated, because its callback may have had
// effects outside the database.
func TestPqSessionEndsInTransaction(t *testing.T) {
	db := connect(t, postgrestest.Database(t), 2)
	fillPool(t, db, 2)
	calls := 0
	err := postgres.NewSQL(db).Transact(t.Context(), func(tx *sql.Tx) error {
		calls++
		return exec(t.Context(), tx, "SELECT pg_terminate_backend(pg_backend_pid())")
	})
	if err == nil || calls != 1 {
		t.Errorf("got error %v after %d calls, want an error after one", err, calls)
	}
}
