package postgres

import (
	"context"
	"runtime/pprof"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/msgpath/msgpath/delivery/internal/handling"
	"github.com/msgpath/msgpath/delivery/internal/perpool"
	"github.com/msgpath/msgpath/internal/postgrestest"
)

// The watch sees a handler in the queue of a pool of pgx, and the server tells whether the application waits for it.
func TestWatchFindsDeadlock(t *testing.T) {
	pool, err := pgxpool.New(t.Context(), postgrestest.Database(t)+"&pool_max_conns=2")
	if err != nil {
		t.Fatal(err)
	}
	defer pool.Close()
	for _, deadlock := range []bool{false, true} {
		w := watchOf(pgxClient{pool}, new(seats))
		var answers []bool
		ask := w.Harmless
		w.Harmless = func(ctx context.Context, tx pgx.Tx) bool {
			for deadlock && ask(ctx, tx) { // until the application's statement has reached the server
				<-time.After(time.Millisecond)
			}
			answers = append(answers, ask(ctx, tx))
			return answers[0]
		}
		application, err := pool.Acquire(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		ctx, interrupt := context.WithCancelCause(t.Context())
		wrote := make(chan error, 1)
		err = pgx.BeginFunc(t.Context(), pool, w.Handler(handling.Mark(handling.Label(t.Context()), handling.Transaction{Interrupt: interrupt}), func(tx pgx.Tx) error {
			const lock = "SELECT pg_advisory_xact_lock($1::boolean::integer)"
			_, err := tx.Exec(t.Context(), lock, true)
			go func() { _, err := application.Exec(t.Context(), lock, deadlock); wrote <- err }()
			if err != nil {
				return err
			}
			return pool.Ping(ctx)
		}))
		if failed := <-wrote; failed != nil || err == nil || len(answers) != 1 || answers[0] == deadlock {
			t.Errorf("deadlock %v: the handler got %v and the application %v; harmless: %v", deadlock, err, failed, answers)
		}
		application.Release()
	}
}

// The application has one connection and waits for another. Whether a handler may go on waiting beside it depends on
// whether a transaction has lately had to wait as long, and not on locks.
func TestCreditInPool(t *testing.T) {
	pool, err := pgxpool.New(t.Context(), postgrestest.Database(t)+"&pool_max_conns=2")
	if err != nil {
		t.Fatal(err)
	}
	defer pool.Close()
	acquire := func() (release func()) {
		conn, err := pool.Acquire(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return conn.Release
	}
	defer acquire()()
	for _, earned := range []bool{false, true} {
		if earned {
			time.AfterFunc(time.Second, acquire())
			if err := New(pool).Transact(t.Context(), func(pgx.Tx) error { return nil }); err != nil {
				t.Fatal(err)
			}
		}
		w, asked := New(pool).watch, false
		w.Harmless = func(context.Context, pgx.Tx) bool { asked = true; return true }
		release, nested := acquire(), make(chan error, 1)
		pprof.SetGoroutineLabels(t.Context())
		go func() { nested <- pool.Ping(t.Context()) }()
		awaitQueue(pgxPool{pool}, 1)
		ctx, interrupt := context.WithCancelCause(t.Context())
		err := w.Handler(handling.Mark(handling.Label(t.Context()), handling.Transaction{Interrupt: interrupt}), func(pgx.Tx) error {
			return pool.Ping(ctx)
		})(nil)
		release()
		if failed := <-nested; failed != nil || err == nil || asked != earned {
			t.Errorf("credit %v: the handler got %v and the application %v; more time: %v", earned, err, failed, asked)
		}
	}
}

// A caller of a *sql.DB over a pool of pgx waits in the one or the other, by their limits.
func TestWaitingInStackedPools(t *testing.T) {
	pool, err := pgxpool.New(t.Context(), postgrestest.Database(t)+"&pool_max_conns=2")
	if err != nil {
		t.Fatal(err)
	}
	defer pool.Close()
	for limit := range 4 {
		db := stdlib.OpenDBFromPool(pool)
		db.SetMaxOpenConns(limit)
		connections := NewSQL(db).client.connections()
		ctx, cancel := context.WithCancel(t.Context())
		var callers sync.WaitGroup
		for range connections.Usage().Size {
			conn, err := db.Conn(ctx)
			if err != nil {
				t.Fatal(err)
			}
			callers.Go(func() { <-ctx.Done(); _ = conn.Close() })
		}
		for waiting := range 3 {
			if !awaitQueue(connections, waiting) {
				t.Errorf("with a limit of %d, %d wait instead of %d", limit, connections.Waiting(), waiting)
			}
			callers.Go(func() { _ = db.PingContext(ctx) })
		}
		cancel()
		callers.Wait()
		_ = db.Close()
	}
}

// awaitQueue reports whether the queue of a pool reaches a length.
func awaitQueue(pool perpool.Pool, length int) bool {
	for tick, limit := time.Tick(time.Millisecond), time.Now().Add(30*time.Second); pool.Waiting() != length; <-tick {
		if time.Now().After(limit) {
			return false
		}
	}
	return true
}
