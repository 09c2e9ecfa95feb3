package powerloss_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/msgpath/msgpath/delivery/postgres"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

func onPostgres(pool *pgxpool.Pool) database[pgx.Tx] {
	return database[pgx.Tx]{
		Database: postgres.New(pool),
		exec: func(ctx context.Context, tx pgx.Tx, query string) error {
			_, err := tx.Exec(ctx, query)
			return err
		},
		queryColumn: func(ctx context.Context, query string) ([]string, error) {
			rows, _ := pool.Query(ctx, query) // CollectRows returns its error
			return pgx.CollectRows(rows, pgx.RowTo[string])
		},
	}
}

// The server is killed repeatedly while a shop (see shop_test.go) uses it.
func TestPostgresKilled(t *testing.T) {
	kills := 3
	if isLongRun {
		kills = 30
	}
	const messagesPerKill = 40

	server := postgrestest.Start(t)
	pool, err := pgxpool.New(t.Context(), server.URL())
	if err != nil {
		t.Fatal(err)
	}
	defer pool.Close()
	db := onPostgres(pool)
	killDue := make(chan struct{}, kills+1)
	nextKillAt := messagesPerKill
	l := &ledger{onChange: func(p promises) {
		if len(p.accepted) == nextKillAt {
			nextKillAt += messagesPerKill
			killDue <- struct{}{}
		}
	}}
	s, err := openShop(t.Context(), db, l)
	if err != nil {
		t.Fatal(err)
	}

	began := time.Now()
	ended := make(chan error)
	go func() {
		var err error
		for range kills {
			<-killDue
			err = errors.Join(err, server.Kill(), server.Start(t.Context()))
		}
		ended <- err
	}()
	messages := messageKeys((kills + 1) * messagesPerKill)
	failures, err := s.runWorkload(t.Context(), messages)
	if err = errors.Join(err, <-ended); err != nil {
		t.Fatal(err)
	}
	l.onChange = nil
	err = audit(t.Context(), db, l, messages)
	t.Logf("%d kills of PostgreSQL in %.1fs: %d messages and as many orders, %d calls failed and were repeated; broken promises: %v",
		kills, time.Since(began).Seconds(), len(messages), failures, err)
	if err != nil {
		t.Fail()
	}
}
