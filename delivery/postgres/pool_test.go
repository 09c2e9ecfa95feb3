package postgres

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/msgpath/msgpath/delivery/internal/handling"
	"github.com/msgpath/msgpath/internal/postgrestest"
)

// The watch sees a handler in the queue of a pool of pgx, and the server tells whether the application waits for it.
func TestWatchFindsDeadlock(t *testing.T) {
	t.Parallel()
	pool, err := pgxpool.New(t.Context(), postgrestest.Database(t)+"&pool_max_conns=2")
	if err != nil {
		t.Fatal(err)
	}
	defer pool.Close()
	for _, deadlock := range []bool{false, true} {
		w := watchOf(pgxClient{pool})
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
