package inboxbench

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/msgpath/msgpath/delivery/postgres"
	"github.com/msgpath/msgpath/internal/process/pgserver"
)

const (
	tmpfsDir            = "/dev/shm"
	serverCPUs          = 2
	dropDatabaseTimeout = 10 * time.Second // for DROP DATABASE, which runs even after the context is canceled
)

// postgresServer is the PostgreSQL server on which the benchmarks create their databases.
type postgresServer struct {
	url             string
	storage, limits string // texts for the Storage and ServerLimits of result.Environment
}

// withPostgres calls measure with the server that database names. For postgresDisk and postgresMemory it starts that
// server, and removes it afterwards. Any other database is the URL of a running server.
func withPostgres[Result any](
	ctx context.Context, database string, measure func(postgresServer) (Result, error),
) (r Result, err error) {
	server := postgresServer{url: database, storage: "server of --database", limits: "not known"}
	options := pgserver.Options{Sync: true}
	switch database {
	case postgresDisk:
		server.storage = "directory on disk, reached by a Unix socket"
	case postgresMemory:
		server.storage = "tmpfs, reached by a Unix socket"
		options.Folder = tmpfsDir
	default:
		return measure(server)
	}
	server.limits = "no CPU or memory limit"
	if runtime.GOOS == "linux" {
		options.CPUs = serverCPUs
		server.limits = fmt.Sprintf("%d CPUs; no memory limit", serverCPUs)
	}
	privateServer, err := options.Launch(ctx)
	if err != nil {
		return r, err
	}
	server.url = privateServer.URL()
	r, err = measure(server)
	return r, errors.Join(err, privateServer.Close())
}

// open creates a database with a random name on the server. connections is the size of the pool for the measured work.
func (p postgresServer) open(ctx context.Context, connections int) (s *inboxStore[pgx.Tx], err error) {
	name := "msgpath_bench_" + strings.ToLower(rand.Text())
	admin, err := pgx.Connect(ctx, p.url)
	if err != nil {
		return nil, fmt.Errorf("connect to PostgreSQL: %w", err)
	}
	var startLSN string // the end of the write-ahead log before the database is created
	if err = admin.QueryRow(ctx, "SELECT pg_current_wal_lsn()::text").Scan(&startLSN); err == nil {
		_, err = admin.Exec(context.WithoutCancel(ctx), "CREATE DATABASE "+name)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("create PostgreSQL database: %w", err), admin.Close(ctx))
	}
	pools := make([]*pgxpool.Pool, 0, 2) // the measured pool, then the "observer" pool for sampling and verifying
	closeAll := func() error {
		for _, pool := range pools {
			pool.Close()
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), dropDatabaseTimeout)
		defer cancel()
		_, err := admin.Exec(ctx, "DROP DATABASE "+name+" WITH (FORCE)")
		return errors.Join(err, admin.Close(ctx))
	}
	defer func() {
		if err != nil {
			err = errors.Join(fmt.Errorf("create PostgreSQL database: %w", err), closeAll())
		}
	}()

	measuredPool := &tracedPool{waitTimes: newTimings()}
	for _, size := range []int{connections, observerConnections} {
		config, err := pgxpool.ParseConfig(p.url)
		if err != nil {
			return nil, err
		}
		config.ConnConfig.Database = name
		config.MaxConns = int32(size)
		if len(pools) == 0 {
			config.ConnConfig.Tracer = measuredPool
		}
		pool, err := pgxpool.NewWithConfig(ctx, config)
		if err != nil {
			return nil, err
		}
		pools = append(pools, pool)
	}
	measuredPool.Pool = pools[0]
	s = &inboxStore[pgx.Tx]{
		Database: postgres.New(measuredPool.Pool), observer: postgres.New(pools[1]),
		observerDB: stdlib.OpenDBFromPool(pools[1]), pool: measuredPool,
		execInTx: func(ctx context.Context, tx pgx.Tx, query string, args ...any) error {
			_, err := tx.Exec(ctx, query, args...)
			return err
		},
		exec: func(ctx context.Context, query string, args ...any) error {
			_, err := measuredPool.Exec(ctx, query, args...)
			return err
		},
		sizeQuery: `SELECT sum(pg_relation_size(oid))::bigint, sum(pg_indexes_size(oid))::bigint, sum(pg_total_relation_size(oid))::bigint,
			pg_wal_lsn_diff(pg_current_wal_lsn(), '` + startLSN + `')::bigint
			FROM pg_class WHERE relkind = 'r' AND relname LIKE 'delivery%'`,
		serialType:  "BIGINT GENERATED ALWAYS AS IDENTITY PRIMARY KEY",
		environment: describeEnvironment("github.com/jackc/pgx/v5"),
	}
	s.close = func() error { return errors.Join(s.observerDB.Close(), closeAll()) }
	s.environment.Storage = p.storage
	s.environment.ServerLimits = p.limits
	s.environment.Durability = make(map[string]string)
	if err := s.prepare(ctx); err != nil {
		return nil, err
	}
	if err := s.observerDB.QueryRowContext(ctx, "SELECT version()").Scan(&s.environment.Postgres); err != nil {
		return nil, err
	}
	for _, setting := range []string{"fsync", "synchronous_commit", "full_page_writes"} {
		var value string
		if err := s.observerDB.QueryRowContext(ctx, "SELECT current_setting($1)", setting).Scan(&value); err != nil {
			return nil, err
		}
		s.environment.Durability[setting] = value
	}
	return s, nil
}

// tracedPool is a connection pool that measures how long its callers wait for a connection.
type tracedPool struct {
	*pgxpool.Pool
	waiting   atomic.Int64
	waitTimes *timings
}

type acquireBeganKey struct{}

// TraceAcquireStart implements pgxpool.AcquireTracer.
func (p *tracedPool) TraceAcquireStart(ctx context.Context, _ *pgxpool.Pool, _ pgxpool.TraceAcquireStartData) context.Context {
	p.waiting.Add(1)
	return context.WithValue(ctx, acquireBeganKey{}, time.Now())
}

// TraceAcquireEnd implements pgxpool.AcquireTracer.
func (p *tracedPool) TraceAcquireEnd(ctx context.Context, _ *pgxpool.Pool, _ pgxpool.TraceAcquireEndData) {
	p.waiting.Add(-1)
	p.waitTimes.Record(time.Since(ctx.Value(acquireBeganKey{}).(time.Time)))
}

// TraceQueryStart implements pgx.QueryTracer, which every tracer of a pool must implement.
func (p *tracedPool) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	return ctx
}

// TraceQueryEnd implements pgx.QueryTracer.
func (p *tracedPool) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

// queueLength returns how many callers are waiting because every connection is in use.
func (p *tracedPool) queueLength() int {
	if p.Stat().AcquiredConns() < p.Stat().MaxConns() {
		return 0
	}
	return int(p.waiting.Load())
}
