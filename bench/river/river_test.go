// Package river compares how fast package delivery and River, a job queue, work off a backlog in
// the same PostgreSQL server. It is a module of its own, so that nothing else needs River:
//
//	GOWORK=off go test -bench=. -benchtime=5x
//
// Each round times River and then delivery on equal backlogs. The reported rates and their ratio are
// medians of the rounds. A benchmark fails if its ratio is below the goal. Inserting the backlog is not timed.
package river

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/postgres"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

const (
	riverWorkers = 2000 // River is slower with 100 workers
	connections  = 12
	insertEffect = "INSERT INTO effects (number) VALUES ($1)"
)

// A mode holds the settings of one comparison between River and package delivery.
type mode struct {
	name      string
	backlog   int     // number of messages, and of River jobs
	batch     int     // Options.Batch; all other options have their defaults
	writes    bool    // whether handlers insert a row, by default in the transaction that completes the job
	outsideTx bool    // whether River's worker inserts its row outside the transaction (at-least-once semantics)
	goal      float64 // minimum ratio of delivery's rate to River's
}

var modes = []mode{
	{name: "default", backlog: 10_000, writes: true, goal: 1},
	{name: "default-against-at-least-once", backlog: 10_000, writes: true, outsideTx: true},
	{name: "batched", backlog: 10_000, batch: delivery.DefaultBatch, writes: true, goal: 2},
	{name: "batched-empty-handler", backlog: 30_000, batch: 500, goal: 2},
}

func BenchmarkDrain(b *testing.B) {
	ctx := b.Context()
	server, err := postgrestest.Options{Sync: true}.Launch(ctx)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = server.Close() })
	config, err := pgxpool.ParseConfig(server.URL())
	if err != nil {
		b.Fatal(err)
	}
	config.MaxConns = connections
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(pool.Close)
	migrator, err := rivermigrate.New(riverpgxv5.New(pool), nil)
	if err != nil {
		b.Fatal(err)
	}
	if _, err := migrator.Migrate(ctx, rivermigrate.DirectionUp, nil); err != nil {
		b.Fatal(err)
	}
	if _, err := pool.Exec(ctx, "CREATE TABLE effects (id BIGSERIAL PRIMARY KEY, number BIGINT NOT NULL)"); err != nil {
		b.Fatal(err)
	}
	for _, m := range modes {
		b.Run(m.name, func(b *testing.B) {
			var rivers, deliveries, ratios []float64
			for b.Loop() {
				r, d := m.drainRiver(b, pool), m.drainDelivery(b, pool)
				rivers, deliveries, ratios = append(rivers, r), append(deliveries, d), append(ratios, d/r)
				b.Logf("river %.0f/s, delivery %.0f/s", r, d)
			}
			b.ReportMetric(median(rivers), "river/s")
			b.ReportMetric(median(deliveries), "delivery/s")
			b.ReportMetric(median(ratios), "ratio")
			b.ReportMetric(0, "ns/op")
			if median(ratios) < m.goal {
				b.Errorf("delivery has %.2f times River's rate, want %v or more", median(ratios), m.goal)
			}
		})
	}
}

func median[T cmp.Ordered](values []T) T {
	slices.Sort(values)
	return values[len(values)/2]
}

// vacuumAndCheckpoint finishes PostgreSQL's pending maintenance, so that it does not slow the next measurement.
func vacuumAndCheckpoint(b *testing.B, pool *pgxpool.Pool) {
	for _, sql := range []string{"VACUUM (ANALYZE)", "CHECKPOINT"} {
		if _, err := pool.Exec(b.Context(), sql); err != nil {
			b.Fatal(err)
		}
	}
}

type job struct {
	Number int `json:"number"`
}

func (job) Kind() string { return "nothing" }

type worker struct {
	river.WorkerDefaults[job]
	pool      *pgxpool.Pool // if nil, Work inserts no row
	outsideTx bool
	handled   atomic.Int64
}

// Work inserts a row and completes the job in one transaction, as River's manual describes. With outsideTx or without a
// pool, it leaves the job for River to complete later.
func (w *worker) Work(ctx context.Context, j *river.Job[job]) error {
	defer w.handled.Add(1)
	if w.pool == nil {
		return nil
	}
	if w.outsideTx {
		_, err := w.pool.Exec(ctx, insertEffect, j.ID)
		return err
	}
	return pgx.BeginFunc(ctx, w.pool, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, insertEffect, j.ID); err != nil {
			return err
		}
		_, err := river.JobCompleteTx[*riverpgxv5.Driver](ctx, tx, j)
		return err
	})
}

// drainRiver returns how many jobs a second River completes.
func (m mode) drainRiver(b *testing.B, pool *pgxpool.Pool) float64 {
	ctx := b.Context()
	workers := river.NewWorkers()
	w := &worker{outsideTx: m.outsideTx}
	if m.writes {
		w.pool = pool
	}
	river.AddWorker(workers, w)
	client, err := river.NewClient(riverpgxv5.New(pool), &river.Config{
		Queues:        map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: riverWorkers}},
		Workers:       workers,
		FetchCooldown: 2 * time.Millisecond, FetchPollInterval: 20 * time.Millisecond,
	})
	if err != nil {
		b.Fatal(err)
	}
	jobs := make([]river.InsertManyParams, m.backlog)
	for i := range jobs {
		jobs[i].Args = job{Number: i}
	}
	for part := range slices.Chunk(jobs, 5000) {
		if _, err := client.InsertManyFast(ctx, part); err != nil {
			b.Fatal(err)
		}
	}
	vacuumAndCheckpoint(b, pool)
	began := time.Now()
	if err := client.Start(ctx); err != nil {
		b.Fatal(err)
	}
	m.waitUntilDrained(b, pool, &w.handled, "SELECT count(*) FROM river_job WHERE state <> 'completed'")
	took := time.Since(began)
	if err := client.Stop(ctx); err != nil {
		b.Fatal(err)
	}
	m.verify(b, pool, &w.handled, "river_job")
	return float64(m.backlog) / took.Seconds()
}

// drainDelivery returns how many messages a second package delivery completes.
func (m mode) drainDelivery(b *testing.B, pool *pgxpool.Pool) float64 {
	ctx := b.Context()
	d, err := delivery.New(postgres.New(pool), delivery.Options{Consumer: "benchmark", Batch: m.batch})
	if err != nil {
		b.Fatal(err)
	}
	if err := d.Migrate(ctx); err != nil {
		b.Fatal(err)
	}
	var handled atomic.Int64
	d.Handle("nothing", func(ctx context.Context, tx pgx.Tx, message delivery.Message) (err error) {
		defer handled.Add(1)
		if m.writes {
			_, err = tx.Exec(ctx, insertEffect, message.ID)
		}
		return err
	})
	if err := acceptBacklog(ctx, d, m.backlog); err != nil {
		b.Fatal(err)
	}
	vacuumAndCheckpoint(b, pool)
	running, stop := context.WithCancel(ctx)
	defer stop()
	stopped := make(chan error, 1)
	began := time.Now()
	go func() { stopped <- d.Run(running, nil) }()
	m.waitUntilDrained(b, pool, &handled, "SELECT count(*) FROM delivery_work")
	took := time.Since(began)
	stop()
	if err := <-stopped; err != nil {
		b.Fatal(err)
	}
	m.verify(b, pool, &handled, "delivery_messages, delivery_receipts, delivery_work, delivery_completions")
	return float64(m.backlog) / took.Seconds()
}

// verify requires that each handler has run and written once, and then empties tables.
func (m mode) verify(b *testing.B, pool *pgxpool.Pool, handled *atomic.Int64, tables string) {
	var effects int
	if err := pool.QueryRow(b.Context(), "SELECT count(DISTINCT number) FROM effects").Scan(&effects); err != nil {
		b.Fatal(err)
	}
	if n := int(handled.Load()); n != m.backlog || m.writes && effects != n {
		b.Fatalf("%d handlers have run with %d effects, want %d", n, effects, m.backlog)
	}
	if _, err := pool.Exec(b.Context(), "TRUNCATE effects, "+tables); err != nil {
		b.Fatal(err)
	}
}

func acceptBacklog[Tx any](ctx context.Context, d *delivery.Delivery[Tx], backlog int) error {
	errs := make(chan error)
	const callers = 64
	for c := range callers {
		go func() {
			var err error
			for i := c; i < backlog && err == nil; i += callers {
				_, err = d.Accept(ctx, delivery.Message{Topic: "nothing", ContentTopic: "/bench/1/river/json", Payload: fmt.Appendf(nil, `{"number":%d}`, i)})
			}
			errs <- err
		}()
	}
	var failed error
	for range callers {
		failed = cmp.Or(failed, <-errs)
	}
	return failed
}

// waitUntilDrained polls countQuery until it returns 0. It sends no query until all handlers have run.
func (m mode) waitUntilDrained(b *testing.B, pool *pgxpool.Pool, handled *atomic.Int64, countQuery string) {
	for tick := time.Tick(5 * time.Millisecond); ; <-tick {
		if int(handled.Load()) < m.backlog {
			continue
		}
		var left int
		if err := pool.QueryRow(b.Context(), countQuery).Scan(&left); err != nil {
			b.Fatal(err)
		}
		if left == 0 {
			return
		}
	}
}
