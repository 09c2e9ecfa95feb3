package postgres

import (
	"context"
	"database/sql"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/internal/perpool"
)

// Options say where the tables are. The zero value holds the defaults.
type Options struct {
	// Schema is the schema of the tables, unquoted. Migrate creates it if necessary, and ignores tables in
	// other schemas. "": the first schema of the search path that has the tables, or else its first schema.
	Schema string
}

// Database keeps receipts and work in the tables delivery_* of a PostgreSQL database, through pgx.
type Database struct{ store[pgx.Tx] }

// SQLDatabase is Database for database/sql. Both can work on the same tables at once.
type SQLDatabase struct{ store[*sql.Tx] }

var (
	_ delivery.Database[pgx.Tx]   = (*Database)(nil)
	_ delivery.Bookkeeper[pgx.Tx] = (*Database)(nil)
	_ delivery.Completer[pgx.Tx]  = (*Database)(nil)
	_ delivery.Database[*sql.Tx]  = (*SQLDatabase)(nil)
)

// New returns a Database on pool, which the application closes.
func New(pool *pgxpool.Pool) *Database { return Options{}.New(pool) }

// NewSQL returns a SQLDatabase on db, which the application closes. Its driver is pgx/stdlib or lib/pq.
// It may be from stdlib.OpenDBFromPool: see The pool in the package comment.
func NewSQL(db *sql.DB) *SQLDatabase { return Options{}.NewSQL(db) }

// New is [New] with options.
func (o Options) New(pool *pgxpool.Pool) *Database {
	c, s := pgxClient{pool}, seatsOfPgx.Share(pool, newSeats())
	return &Database{store[pgx.Tx]{client: c, seats: s, options: o, names: new(sync.Map)}}
}

// NewSQL is [NewSQL] with options.
func (o Options) NewSQL(db *sql.DB) *SQLDatabase {
	c, s := sqlClient{db, new(atomic.Pointer[pgx.Conn])}, seatsOfSQL.Share(db, newSeats())
	return &SQLDatabase{store[*sql.Tx]{client: c, seats: s, options: o, names: new(sync.Map)}}
}

// store is all that does not depend on the client library.
type store[Tx any] struct {
	client    client[Tx]
	seats     *seats
	options   Options
	schema    atomic.Pointer[string] // quoted; nil until the tables are found
	names     *sync.Map              // a statement's text with qualified names, by its text without
	completed atomic.Int64           // messages since the last vacuum
}

// client is what differs between pgx and database/sql. It drops a connection to a read-only server.
type client[Tx any] interface {
	// connections returns the application's pool.
	connections() perpool.Pool
	// connectOutside opens a connection like those of the pool, which does not count towards its size.
	connectOutside(ctx context.Context) (conn *pgx.Conn, disconnect func(), err error)
	// transact is Transact of delivery.Database, with the statements of o before write.
	transact(ctx context.Context, o opening, write func(Tx) error) error
	// savepoint is Savepoint of delivery.Database.
	savepoint(ctx context.Context, tx Tx, write func(Tx) error) error
	// handle calls a handler that has tx to itself, and fails if tx cannot be committed afterwards.
	handle(tx Tx, write func(Tx) error) error
	// query runs a statement in tx.
	query(ctx context.Context, tx Tx, s statement) error
	// queryAlone runs the statement that next returns in a READ COMMITTED transaction that plans it
	// anew. It calls next when it has a connection.
	queryAlone(ctx context.Context, next func() statement) error
	// exec runs a statement that no transaction may contain.
	exec(ctx context.Context, sql string) error
}

// statement is SQL with the arguments and the destinations that both clients support. Arguments are
// scalars, time.Duration, or slices of int64, bool, string, []byte or time.Duration, and each has a cast in
// sql. Results are no arrays or intervals. Without arguments and destinations, sql may be several statements.
type statement struct {
	sql  string
	args []any
	into []any  // destinations of a row
	each func() // called after each row; may be nil
}

// rows is what the results of both clients have in common.
type rows interface {
	Next() bool
	Scan(dest ...any) error
	Err() error
}

// read scans all rows. The caller closes them.
func (s statement) read(r rows) error {
	for r.Next() {
		if err := r.Scan(s.into...); err != nil {
			return err
		}
		if s.each != nil {
			s.each()
		}
	}
	return r.Err()
}

// query runs s in tx, on the tables wherever they are.
func (d *store[Tx]) query(ctx context.Context, tx Tx, s statement) error {
	if err := d.locate(func(s statement) error { return d.client.query(ctx, tx, s) }); err != nil {
		return err
	}
	s.sql = d.qualify(s.sql)
	return d.client.query(ctx, tx, s)
}

// queryAlone runs s in a READ COMMITTED transaction of its own, on the tables wherever they are.
func (d *store[Tx]) queryAlone(ctx context.Context, s statement) error {
	if err := d.locateAlone(ctx); err != nil {
		return err
	}
	s.sql = d.qualify(s.sql)
	return d.client.queryAlone(ctx, func() statement { return s })
}

// Queue implements delivery.Operator.
func (d *store[Tx]) Queue(ctx context.Context, consumer string, outgoing bool) (delivery.Queue, error) {
	q := delivery.Queue{Consumer: consumer, Outgoing: outgoing}
	args := []any{consumer, outgoing}
	err := d.queryAlone(ctx, statement{sql: `INSERT INTO delivery_queues (consumer, outgoing) VALUES ($1::text, $2::boolean)
		ON CONFLICT DO NOTHING`, args: args})
	if err == nil {
		err = d.queryAlone(ctx, statement{
			sql:  `SELECT id, since FROM delivery_queues WHERE consumer = $1::text AND outgoing = $2::boolean`,
			args: args, into: []any{&q.ID, &q.Since},
		})
	}
	if err != nil {
		return delivery.Queue{}, fmt.Errorf("postgres: queue: %w", explain(err))
	}
	return q, nil
}
