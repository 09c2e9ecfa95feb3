package postgres_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/postgres"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

// launchServer returns a pool of connections to a new server that fsyncs.
func launchServer(b *testing.B, connections int32) *pgxpool.Pool {
	b.Helper()
	server, err := postgrestest.Options{Sync: true}.Launch(b.Context())
	if err != nil {
		b.Skipf("NOT MEASURED: %v", err)
	}
	b.Cleanup(func() {
		if err := server.Close(); err != nil {
			b.Error(err)
		}
	})
	config, err := pgxpool.ParseConfig(server.URL())
	if err != nil {
		b.Fatal(err)
	}
	config.MaxConns = connections
	pool, err := pgxpool.NewWithConfig(b.Context(), config)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(pool.Close)
	if _, err := pool.Exec(b.Context(), `CREATE TABLE effects (id BIGSERIAL PRIMARY KEY, message BIGINT, payload BYTEA)`); err != nil {
		b.Fatal(err)
	}
	return pool
}

// consumer returns a Delivery for a new consumer in the database of pool.
func consumer(b *testing.B, pool *pgxpool.Pool, handle delivery.Handler[pgx.Tx]) *delivery.Delivery[pgx.Tx] {
	b.Helper()
	d, err := delivery.New(postgres.New(pool), delivery.Options{Consumer: fmt.Sprint(b.Name(), b.N), Logger: slog.New(slog.NewTextHandler(io.Discard, nil))})
	if err != nil {
		b.Fatal(err)
	}
	d.Handle("topic", handle)
	if err := d.Migrate(b.Context()); err != nil {
		b.Fatal(err)
	}
	return d
}

func numbered(i int) delivery.Message {
	return delivery.Message{Topic: "topic", ContentTopic: "/bench/1/message/proto", Payload: make([]byte, 265), Timestamp: int64(i + 1)}
}

// inParallel calls f with 0 to n-1 from several goroutines.
func inParallel(b *testing.B, callers, n int, f func(i int) error) {
	var next atomic.Int64
	var wait sync.WaitGroup
	for range callers {
		wait.Go(func() {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				if err := f(i); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	wait.Wait()
}

// BenchmarkAccept compares Accept with one INSERT per message, each in its own transaction.
func BenchmarkAccept(b *testing.B) {
	pool := launchServer(b, 8)
	for _, callers := range []int{8, 64} {
		b.Run(fmt.Sprintf("insert/callers=%d", callers), func(b *testing.B) {
			m := numbered(0)
			inParallel(b, callers, b.N, func(i int) error {
				_, err := pool.Exec(b.Context(), "INSERT INTO effects (message, payload) VALUES ($1, $2)", i, m.Payload)
				return err
			})
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "messages/s")
		})
		b.Run(fmt.Sprintf("accept/callers=%d", callers), func(b *testing.B) {
			d := consumer(b, pool, nil)
			b.ResetTimer()
			inParallel(b, callers, b.N, func(i int) error { _, err := d.Accept(b.Context(), numbered(i)); return err })
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "messages/s")
		})
	}
}

// BenchmarkDrain handles stored messages: with a handler that does nothing, with one that inserts a row, and
// with one transaction per message.
func BenchmarkDrain(b *testing.B) {
	pool := launchServer(b, 12)
	insert := func(ctx context.Context, tx pgx.Tx, m delivery.Message) error {
		_, err := tx.Exec(ctx, "INSERT INTO effects (message) VALUES ($1)", m.ID)
		return err
	}
	for _, c := range []struct {
		name   string
		handle delivery.Handler[pgx.Tx]
	}{
		{"nothing", func(context.Context, pgx.Tx, delivery.Message) error { return nil }},
		{"insert", insert},
	} {
		b.Run(c.name, func(b *testing.B) {
			ctx, stop := context.WithCancel(b.Context())
			defer stop()
			var handled atomic.Int64
			d := consumer(b, pool, func(ctx context.Context, tx pgx.Tx, m delivery.Message) error {
				handled.Add(1)
				return c.handle(ctx, tx, m)
			})
			inParallel(b, 256, b.N, func(i int) error { _, err := d.Accept(b.Context(), numbered(i)); return err })
			done := make(chan error, 1)
			b.ResetTimer()
			go func() { done <- d.Run(ctx, nil) }()
			for d.Stats().Completed < uint64(b.N) {
				pool.Exec(ctx, "SELECT pg_sleep(0.002)")
			}
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "messages/s")
			stop()
			if err := <-done; err != nil {
				b.Error(err)
			}
		})
	}
	b.Run("transaction each", func(b *testing.B) {
		inParallel(b, 12, b.N, func(i int) error {
			return pgx.BeginFunc(b.Context(), pool, func(tx pgx.Tx) error { return insert(b.Context(), tx, delivery.Message{ID: int64(i)}) })
		})
		b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "messages/s")
	})
}
