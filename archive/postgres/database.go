package postgres

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/msgpath/msgpath/archive"
)

// Database is an archive backend in one PostgreSQL database.
type Database struct {
	options Options
	writer  *pgxpool.Pool // one connection
	reader  *pgxpool.Pool // for queries
	upkeep  *pgxpool.Pool // one connection that reads for the retention, so that it waits for no query
	outage  outage
	claim   atomic.Pointer[claim] // nil until Join

	// Each method holds mu for reading while it uses a connection, so that
	// Close returns when all are free.
	mu      sync.RWMutex
	closed  bool
	closing chan struct{} // closed by Close: no insert waits any longer
	once    sync.Once
}

var _ archive.Backend = (*Database)(nil)

// Open opens the database at url with the default [Options].
func Open(ctx context.Context, url string) (*Database, error) { return Options{}.Open(ctx, url) }

// Open opens the database at url, "postgres://USER:PASSWORD@HOST:PORT/DATABASE" or
// libpq's keywords, and creates its tables or migrates older ones, unless o is ReadOnly. It
// refuses the tables of a newer release. Several processes may open a database at once. What
// url leaves out, the password most of all, comes from the environment and files that libpq
// reads (PGPASSWORD, ~/.pgpass). Errors show no more of url than host, user and database. A
// server that does not answer is an error at once: only inserts wait.
func (o Options) Open(ctx context.Context, url string) (*Database, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	base, err := parse(url)
	if err != nil {
		return nil, fmt.Errorf("postgres: open: %w", err)
	}
	o = o.withDefaults()
	if err := o.migrate(ctx, o.connection(base, 0)); err != nil {
		return nil, fmt.Errorf("postgres: open: migrate: %w", err)
	}
	d := &Database{options: o, closing: make(chan struct{})}
	if d.writer, err = pgxpool.NewWithConfig(ctx, o.pool(base, 1)); err != nil {
		return nil, fmt.Errorf("postgres: open: %w", err)
	}
	if d.reader, err = pgxpool.NewWithConfig(ctx, o.pool(base, o.Readers)); err != nil {
		d.writer.Close()
		return nil, fmt.Errorf("postgres: open: %w", err)
	}
	if d.upkeep, err = pgxpool.NewWithConfig(ctx, o.pool(base, 1)); err != nil {
		d.writer.Close()
		d.reader.Close()
		return nil, fmt.Errorf("postgres: open: %w", err)
	}
	return d, nil
}

var _ interface {
	archive.Fsyncer
	archive.ReadyReporter
	archive.Sharer
	archive.Joiner
	archive.PruneGate
} = (*Database)(nil)

// Fsync implements archive.Fsyncer. It does nothing: a commit is as durable as the server makes it.
func (d *Database) Fsync(context.Context) error { return nil }

// Shared reports that other nodes may have stored what Insert finds there already.
func (d *Database) Shared() bool { return true }

// Close closes the connections, after the calls at work. An insert that waits for
// the server gives up.
func (d *Database) Close() error {
	d.once.Do(func() { close(d.closing) })
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.closed {
		d.closed = true
		if c := d.claim.Load(); c != nil {
			c.release()
		}
		d.writer.Close()
		d.reader.Close()
		d.upkeep.Close()
	}
	return nil
}

// use reserves d for the caller, who calls d.mu.RUnlock unless it fails.
func (d *Database) use() error {
	d.mu.RLock()
	if d.closed {
		d.mu.RUnlock()
		return archive.ErrClosed
	}
	return nil
}
