package bench

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"database/sql"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/postgres"
	"github.com/msgpath/msgpath/delivery/sqlite"
	"github.com/msgpath/msgpath/internal/pgserver"
	"github.com/msgpath/msgpath/verdict/inbox"
)

// Databases in which delivery is measured, beside [Disk], sqlite:FILE and the URL of a PostgreSQL
// server. Each scenario has a new database, which is removed after it.
const (
	PostgresDisk   = "postgres:private" // a server of our own that is started for the run, on disk and with fsync
	PostgresMemory = "postgres:tmpfs"   // the same in memory
)

const (
	tmpfs          = "/dev/shm"
	observers      = 2 // connections that seed, sample and verify
	serverCPUs     = 2
	closingTimeout = 10 * time.Second // to remove a database after an interrupt
)

// inboxStore is a new database in which delivery is measured. Its own methods know when
// completions were committed.
type inboxStore[Tx any] struct {
	delivery.Database[Tx] // on the measured connections

	write func(ctx context.Context, tx Tx, query string, args ...any) error
	exec  func(ctx context.Context, query string, args ...any) error // in a transaction of its own, on a measured connection
	pool  *poolWatch                                                 // nil on SQLite

	observer delivery.Operator // on connections that nothing measured waits for
	queries  *sql.DB           // the same connections
	sizes    string            // query of the bytes of tables, indexes, all of them, and the log
	sequence string            // type of a column that numbers rows
	about    inbox.Environment
	close    func() error

	mu        sync.Mutex
	settled   map[any][]int64     // messages completed in a transaction that is not committed yet
	completed map[int64]time.Time // when the completion of a message was committed, by id
	changed   chan struct{}       // holds a value after completed has grown
}

// openStore makes a new database with a number of measured connections.
type openStore[Tx any] func(ctx context.Context, connections int) (*inboxStore[Tx], error)

// withStore makes a new database, and removes it after use.
func withStore[Tx any](ctx context.Context, open openStore[Tx], connections int, use func(*inboxStore[Tx]) error) error {
	s, err := open(ctx, connections)
	if err != nil {
		return err
	}
	return errors.Join(use(s), s.close())
}

// prepare creates the table of effects. Nothing in it is unique but its own sequence, so that
// a second effect of a message is seen.
func (s *inboxStore[Tx]) prepare(ctx context.Context) error {
	s.settled, s.completed, s.changed = make(map[any][]int64), make(map[int64]time.Time), make(chan struct{}, 1)
	_, err := s.queries.ExecContext(ctx, "CREATE TABLE effects (seq "+s.sequence+", message BIGINT NOT NULL)")
	return errors.Join(err, s.observer.Migrate(ctx))
}

// Settle implements delivery.Database. It notes which messages tx completes.
func (s *inboxStore[Tx]) Settle(ctx context.Context, tx Tx, token int64, outcomes []delivery.Outcome) error {
	s.mu.Lock()
	for _, o := range outcomes {
		if o.Action == delivery.Done {
			s.settled[tx] = append(s.settled[tx], o.ID)
		}
	}
	s.mu.Unlock()
	return s.Database.Settle(ctx, tx, token, outcomes)
}

// Transact implements delivery.Database.
func (s *inboxStore[Tx]) Transact(ctx context.Context, write func(Tx) error) error {
	return s.transact(ctx, s.Database.Transact, write)
}

// TransactOwn implements delivery.Bookkeeper, so that workers are measured as they run without this wrapper.
func (s *inboxStore[Tx]) TransactOwn(ctx context.Context, write func(Tx) error) error {
	if own, ok := s.Database.(delivery.Bookkeeper[Tx]); ok {
		return s.transact(ctx, own.TransactOwn, write)
	}
	return s.Transact(ctx, write)
}

// TransactMessage implements delivery.Completer, as both databases do.
func (s *inboxStore[Tx]) TransactMessage(ctx context.Context, token, id int64, write func(Tx) error) error {
	held := false
	err := s.Database.(delivery.Completer[Tx]).TransactMessage(ctx, token, id, func(tx Tx) error { held = true; return write(tx) })
	if err == nil && held {
		s.noteCompleted(id)
	}
	return err
}

// transact runs write in a transaction, and notes the messages that it completes.
func (s *inboxStore[Tx]) transact(ctx context.Context, in func(context.Context, func(Tx) error) error, write func(Tx) error) error {
	var ids []int64
	err := in(ctx, func(tx Tx) error {
		err := write(tx)
		s.mu.Lock()
		defer s.mu.Unlock()
		ids = s.settled[tx]
		delete(s.settled, tx)
		return err
	})
	if err == nil && len(ids) > 0 {
		s.noteCompleted(ids...)
	}
	return err
}

// noteCompleted notes that the completion of messages was committed just now.
func (s *inboxStore[Tx]) noteCompleted(ids ...int64) {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range ids {
		s.completed[id] = now
	}
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// completions returns how many messages are completed.
func (s *inboxStore[Tx]) completions() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.completed)
}

// awaitCompletions returns when n messages are completed, when none was for too long, or when ctx ends.
func (s *inboxStore[Tx]) awaitCompletions(ctx context.Context, n int) {
	for s.completions() < n {
		select {
		case <-s.changed:
		case <-time.After(stall):
			return
		case <-ctx.Done():
			return
		}
	}
}

// seed stores n completed messages of a consumer, and deletes their payloads if purge is set.
func (s *inboxStore[Tx]) seed(ctx context.Context, consumer string, n, payloadBytes int, purge bool) error {
	const batch = 5000
	queue, err := s.observer.Queue(ctx, consumer, false)
	if err != nil {
		return err
	}
	for first := 0; first < n; first += batch {
		entries, ids := make([]delivery.Entry, min(batch, n-first)), make([]int64, min(batch, n-first))
		for i := range entries {
			sum := sha256.Sum256(binary.BigEndian.AppendUint64([]byte("retained"), uint64(first+i))) //msgpath:uncounted the identity of a row that is there before the measurement
			entries[i] = delivery.Entry{Identity: sum, Fingerprint: sum, Topic: PubsubTopic, Data: newPayload(DefaultSeed, first+i, payloadBytes)}
		}
		if err := s.Database.Transact(ctx, func(tx Tx) error {
			receipts, err := s.Put(ctx, tx, queue.ID, entries)
			for i, r := range receipts {
				ids[i] = r.ID
			}
			return err
		}); err != nil {
			return fmt.Errorf("seed receipts: %w", err)
		}
		if _, err := s.Complete(ctx, queue.ID, ids); err != nil {
			return fmt.Errorf("complete seeded receipts: %w", err)
		}
		if purge { // now, so that the payloads of a million receipts are never there at once
			if err := s.purge(ctx, queue.ID, batch); err != nil {
				return fmt.Errorf("purge seeded receipts: %w", err)
			}
		}
	}
	return s.vacuum(ctx)
}

// purge deletes the payloads of all completed messages of a queue.
func (s *inboxStore[Tx]) purge(ctx context.Context, queue int64, batch int) error {
	for {
		n, err := s.Purge(ctx, queue, 0, batch)
		if err != nil || n < batch {
			return err
		}
	}
}

const vacuum = "VACUUM (ANALYZE)"

// vacuum makes the space of deleted rows usable again, where the database does not do so by itself.
func (s *inboxStore[Tx]) vacuum(ctx context.Context) error {
	if s.pool == nil {
		return nil
	}
	_, err := s.queries.ExecContext(ctx, vacuum)
	return err
}

// effects are the rows that handlers have committed, compared with accepted messages.
type effects struct{ committed, missing, duplicated, unknown int }

// countEffects compares the table of effects with the numbers of accepted messages.
func (s *inboxStore[Tx]) countEffects(ctx context.Context, accepted map[int64]bool) (e effects, err error) {
	rows, err := s.queries.QueryContext(ctx, "SELECT message, count(*) FROM effects GROUP BY message")
	if err != nil {
		return e, fmt.Errorf("count effects: %w", err)
	}
	defer rows.Close()
	e.missing = len(accepted)
	for rows.Next() {
		var message int64
		var n int
		if err := rows.Scan(&message, &n); err != nil {
			return e, fmt.Errorf("count effects: %w", err)
		}
		e.committed += n
		e.duplicated += n - 1
		if accepted[message] {
			e.missing--
		} else {
			e.unknown++
		}
	}
	return e, rows.Err()
}

// unfinished returns how many messages of a consumer are not completed.
func (s *inboxStore[Tx]) unfinished(ctx context.Context, consumer string) (int, error) {
	all, err := s.observer.Status(ctx)
	for _, q := range all {
		if q.Consumer == consumer && !q.Outgoing {
			return q.Pending + q.Dead, err
		}
	}
	return 0, cmp.Or(err, fmt.Errorf("consumer %s has no queue", consumer))
}

// checksum returns the number of messages' receipts, and a hash of the ids, identities and fingerprints
// of all receipts, including those that a tenant's message has reserved.
func (s *inboxStore[Tx]) checksum(ctx context.Context) (n int, sum string, err error) {
	rows, err := s.queries.QueryContext(ctx, "SELECT id, identity, fingerprint, reserved FROM delivery_receipts ORDER BY id")
	if err != nil {
		return 0, "", fmt.Errorf("read receipts: %w", err)
	}
	defer rows.Close()
	hash := sha256.New()
	for rows.Next() {
		var id int64
		var identity, fingerprint []byte
		var reserved bool
		if err := rows.Scan(&id, &identity, &fingerprint, &reserved); err != nil {
			return n, "", fmt.Errorf("read receipts: %w", err)
		}
		if !reserved {
			n++
		}
		fmt.Fprintf(hash, "%d %x %x\n", id, identity, fingerprint)
	}
	return n, hex.EncodeToString(hash.Sum(nil)), rows.Err() //msgpath:uncounted compares receipts after the measurement
}

// size returns what delivery's tables take.
func (s *inboxStore[Tx]) size(ctx context.Context) (size inbox.Size, err error) {
	err = s.queries.QueryRowContext(ctx, s.sizes).Scan(&size.HeapBytes, &size.IndexBytes, &size.TotalBytes, &size.LogBytes)
	if err == nil {
		err = s.queries.QueryRowContext(ctx, "SELECT coalesce(sum(length(data)), 0) FROM delivery_messages").Scan(&size.PayloadBytes)
	}
	if err != nil {
		return size, fmt.Errorf("measure storage: %w", err)
	}
	return size, nil
}

// openSQLite returns how to make SQLite databases in a file, which must not exist, or in a
// temporary folder.
func openSQLite(place string) openStore[*sql.Tx] {
	return func(ctx context.Context, connections int) (*inboxStore[*sql.Tx], error) {
		name, clean, err := Options{Archive: place}.claimArchive()
		if err != nil {
			return nil, err
		}
		file := strings.TrimPrefix(name, "sqlite:")
		measured, err := sqlite.Open(file)
		if err != nil {
			return nil, errors.Join(err, clean())
		}
		queries, err := sqlite.Open(file)
		if err != nil {
			return nil, errors.Join(err, measured.Close(), clean())
		}
		measured.SetMaxOpenConns(connections)
		queries.SetMaxOpenConns(observers)
		s := &inboxStore[*sql.Tx]{
			Database: sqlite.New(measured), observer: sqlite.New(queries), queries: queries,
			write: func(ctx context.Context, tx *sql.Tx, query string, args ...any) error {
				_, err := tx.ExecContext(ctx, query, args...)
				return err
			},
			exec: func(ctx context.Context, query string, args ...any) error {
				_, err := measured.ExecContext(ctx, query, args...)
				return err
			},
			sizes: `SELECT sum(d.pgsize) FILTER (WHERE s.type = 'table'), sum(d.pgsize) FILTER (WHERE s.type = 'index'), sum(d.pgsize), NULL
				FROM dbstat d JOIN sqlite_schema s ON s.name = d.name WHERE s.tbl_name <> 'effects'`,
			sequence: "INTEGER PRIMARY KEY AUTOINCREMENT",
			about:    describeHost("modernc.org/sqlite"),
			close:    func() error { return errors.Join(measured.Close(), queries.Close(), clean()) },
		}
		s.about.Storage = "file on disk, in the process that measures"
		err = s.prepare(ctx)
		if err == nil {
			err = s.queries.QueryRowContext(ctx, "SELECT sqlite_version()").Scan(&s.about.SQLite)
		}
		var journal, synchronous string
		if err == nil {
			err = errors.Join(measured.QueryRowContext(ctx, "PRAGMA journal_mode").Scan(&journal), measured.QueryRowContext(ctx, "PRAGMA synchronous").Scan(&synchronous))
		}
		s.about.Durability = map[string]string{"journal_mode": journal, "synchronous": synchronous}
		if err != nil {
			return nil, errors.Join(fmt.Errorf("make SQLite database: %w", err), s.close())
		}
		return s, nil
	}
}

// postgresServer is where PostgreSQL databases are made.
type postgresServer struct {
	url             string
	storage, limits string
	close           func() error
}

// startPostgres starts a private server, or returns the one at a URL.
func startPostgres(ctx context.Context, place string) (postgresServer, error) {
	server := postgresServer{url: place, storage: "server of --database", limits: "not known", close: func() error { return nil }}
	options := pgserver.Options{Sync: true}
	switch place {
	case PostgresDisk:
		server.storage = "folder on disk, reached by a Unix socket"
	case PostgresMemory:
		server.storage, options.Folder = "tmpfs, reached by a Unix socket", tmpfs
	default:
		return server, nil
	}
	server.limits = "memory is not limited, nor are processors"
	if runtime.GOOS == "linux" {
		options.CPUs = serverCPUs
		server.limits = fmt.Sprintf("%d processors; memory is not limited", serverCPUs)
	}
	private, err := options.Launch(ctx)
	if err != nil {
		return server, err
	}
	server.url, server.close = private.URL(), private.Close
	return server, nil
}

// open makes a database with a random name on the server.
func (p postgresServer) open(ctx context.Context, connections int) (s *inboxStore[pgx.Tx], err error) {
	name := "msgpath_bench_" + strings.ToLower(rand.Text())
	admin, err := pgx.Connect(ctx, p.url)
	if err != nil {
		return nil, fmt.Errorf("connect to PostgreSQL: %w", err)
	}
	var log string // end of the write-ahead log
	if err = admin.QueryRow(ctx, "SELECT pg_current_wal_lsn()::text").Scan(&log); err == nil {
		_, err = admin.Exec(context.WithoutCancel(ctx), "CREATE DATABASE "+name)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("make PostgreSQL database: %w", err), admin.Close(ctx))
	}
	pools := make([]*pgxpool.Pool, 0, 2)
	closeAll := func() error {
		for _, pool := range pools {
			pool.Close()
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closingTimeout)
		defer cancel()
		_, err := admin.Exec(ctx, "DROP DATABASE "+name+" WITH (FORCE)")
		return errors.Join(err, admin.Close(ctx))
	}
	defer func() {
		if err != nil {
			err = errors.Join(fmt.Errorf("make PostgreSQL database: %w", err), closeAll())
		}
	}()

	watch := &poolWatch{times: newTimings()}
	for _, size := range []int{connections, observers} {
		config, err := pgxpool.ParseConfig(p.url)
		if err != nil {
			return nil, err
		}
		config.ConnConfig.Database, config.MaxConns = name, int32(size)
		if len(pools) == 0 {
			config.ConnConfig.Tracer = watch
		}
		pool, err := pgxpool.NewWithConfig(ctx, config)
		if err != nil {
			return nil, err
		}
		pools = append(pools, pool)
	}
	watch.Pool = pools[0]
	s = &inboxStore[pgx.Tx]{
		Database: postgres.New(watch.Pool), observer: postgres.New(pools[1]), queries: stdlib.OpenDBFromPool(pools[1]), pool: watch,
		write: func(ctx context.Context, tx pgx.Tx, query string, args ...any) error {
			_, err := tx.Exec(ctx, query, args...)
			return err
		},
		exec: func(ctx context.Context, query string, args ...any) error {
			_, err := watch.Exec(ctx, query, args...)
			return err
		},
		sizes: `SELECT sum(pg_relation_size(oid))::bigint, sum(pg_indexes_size(oid))::bigint, sum(pg_total_relation_size(oid))::bigint,
			pg_wal_lsn_diff(pg_current_wal_lsn(), '` + log + `')::bigint
			FROM pg_class WHERE relkind = 'r' AND relname LIKE 'delivery%'`,
		sequence: "BIGINT GENERATED ALWAYS AS IDENTITY PRIMARY KEY",
		about:    describeHost("github.com/jackc/pgx/v5"),
	}
	s.close = func() error { return errors.Join(s.queries.Close(), closeAll()) }
	s.about.Storage, s.about.ServerLimits, s.about.Durability = p.storage, p.limits, make(map[string]string)
	if err := s.prepare(ctx); err != nil {
		return nil, err
	}
	if err := s.queries.QueryRowContext(ctx, "SELECT version()").Scan(&s.about.Postgres); err != nil {
		return nil, err
	}
	for _, setting := range []string{"fsync", "synchronous_commit", "full_page_writes"} {
		var value string
		if err := s.queries.QueryRowContext(ctx, "SELECT current_setting($1)", setting).Scan(&value); err != nil {
			return nil, err
		}
		s.about.Durability[setting] = value
	}
	return s, nil
}

// packageVersion returns the version of this module, or the commit it was built from.
func packageVersion() string {
	e := readEnvironment(Options{})
	return cmp.Or(e["commit"], "unknown")
}

// describeHost returns the machine, the build, and the version of a driver.
func describeHost(driver string) inbox.Environment {
	e := inbox.Environment{
		Go: runtime.Version(), Platform: runtime.GOOS, Arch: runtime.GOARCH,
		CPUModel: readEnvironment(Options{})["cpu"], HostLogicalCPUs: runtime.NumCPU(), Driver: driver,
	}
	if info, ok := debug.ReadBuildInfo(); ok {
		if i := slices.IndexFunc(info.Deps, func(m *debug.Module) bool { return m.Path == driver }); i >= 0 {
			e.Driver += " " + info.Deps[i].Version
		}
	}
	return e
}

// poolWatch measures how long a pool's callers wait for a connection.
type poolWatch struct {
	*pgxpool.Pool
	waiting atomic.Int64
	times   *timings
}

type acquireBegan struct{}

// TraceAcquireStart implements pgxpool.AcquireTracer.
func (w *poolWatch) TraceAcquireStart(ctx context.Context, _ *pgxpool.Pool, _ pgxpool.TraceAcquireStartData) context.Context {
	w.waiting.Add(1)
	return context.WithValue(ctx, acquireBegan{}, time.Now())
}

// TraceAcquireEnd implements pgxpool.AcquireTracer.
func (w *poolWatch) TraceAcquireEnd(ctx context.Context, _ *pgxpool.Pool, _ pgxpool.TraceAcquireEndData) {
	w.waiting.Add(-1)
	w.times.Record(time.Since(ctx.Value(acquireBegan{}).(time.Time)))
}

// TraceQueryStart implements pgx.QueryTracer, which a pool's tracer must.
func (w *poolWatch) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	return ctx
}

// TraceQueryEnd implements pgx.QueryTracer.
func (w *poolWatch) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

// queue returns how many callers wait because every connection is in use.
func (w *poolWatch) queue() int {
	if w.Stat().AcquiredConns() < w.Stat().MaxConns() {
		return 0
	}
	return int(w.waiting.Load())
}
