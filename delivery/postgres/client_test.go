package postgres_test

import (
	"context"
	"database/sql"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/postgres"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

// waitTimeout bounds the wait for what must happen within a second or two.
const waitTimeout = 30 * time.Second

// database is what the Databases for pgx and for database/sql both implement.
type database[Tx any] interface {
	delivery.Database[Tx]
	delivery.Bookkeeper[Tx]
	delivery.Completer[Tx]
}

// client is one of the two ways in which an application uses PostgreSQL.
type client[Tx any] struct {
	// connect returns a Database, and the function for app.begin.
	connect func(t *testing.T, config *pgxpool.Config, o postgres.Options) (database[Tx], func(write func(Tx) error) error)
	exec    func(ctx context.Context, tx Tx, sql string) error
	query   func(ctx context.Context, tx Tx, sql string) ([]string, error)
}

var viaPgx = client[pgx.Tx]{
	connect: func(t *testing.T, config *pgxpool.Config, o postgres.Options) (database[pgx.Tx], func(func(pgx.Tx) error) error) {
		pool, err := pgxpool.NewWithConfig(t.Context(), config)
		check(t, err)
		t.Cleanup(pool.Close)
		return o.New(pool), func(write func(pgx.Tx) error) error { return pgx.BeginFunc(t.Context(), pool, write) }
	},
	exec: func(ctx context.Context, tx pgx.Tx, sql string) error { _, err := tx.Exec(ctx, sql); return err },
	query: func(ctx context.Context, tx pgx.Tx, sql string) ([]string, error) {
		rows, _ := tx.Query(ctx, sql) // CollectRows returns its error
		return pgx.CollectRows(rows, pgx.RowTo[string])
	},
}

var viaSQL = client[*sql.Tx]{
	connect: func(t *testing.T, config *pgxpool.Config, o postgres.Options) (database[*sql.Tx], func(func(*sql.Tx) error) error) {
		db := stdlib.OpenDB(*config.ConnConfig)
		db.SetMaxOpenConns(int(config.MaxConns))
		db.SetMaxIdleConns(int(config.MaxConns))
		t.Cleanup(func() { _ = db.Close() })
		return o.NewSQL(db), func(write func(*sql.Tx) error) error {
			tx, err := db.BeginTx(t.Context(), nil)
			if err != nil {
				return err
			}
			defer tx.Rollback()
			if err := write(tx); err != nil {
				return err
			}
			return tx.Commit()
		}
	},
	exec: func(ctx context.Context, tx *sql.Tx, sql string) error {
		_, err := tx.ExecContext(ctx, sql)
		return err
	},
	query: func(ctx context.Context, tx *sql.Tx, sql string) (values []string, err error) {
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

// onBoth runs a test with pgx and with database/sql, each on an empty database.
func onBoth(t *testing.T, withPgx func(*testing.T, client[pgx.Tx], string), withSQL func(*testing.T, client[*sql.Tx], string)) {
	t.Parallel()
	t.Run("pgx", func(t *testing.T) { t.Parallel(); withPgx(t, viaPgx, postgrestest.Database(t)) })
	t.Run("sql", func(t *testing.T) { t.Parallel(); withSQL(t, viaSQL, postgrestest.Database(t)) })
}

// app is one process of an application.
type app[Tx any] struct {
	client[Tx]
	t     *testing.T
	db    database[Tx]
	begin func(write func(Tx) error) error // runs write in the application's own transaction
	queue int64
}

// open connects an application that has not migrated. tracer may be nil.
func (c client[Tx]) open(t *testing.T, url string, o postgres.Options, tracer pgx.QueryTracer) *app[Tx] {
	t.Helper()
	config, err := pgxpool.ParseConfig(url)
	check(t, err)
	config.ConnConfig.Tracer = tracer
	a := &app[Tx]{client: c, t: t}
	a.db, a.begin = c.connect(t, config, o)
	return a
}

// start connects an application with the default options and migrates.
func (c client[Tx]) start(t *testing.T, url string) *app[Tx] {
	t.Helper()
	return c.open(t, url, postgres.Options{}, nil).migrate()
}

func (a *app[Tx]) migrate() *app[Tx] {
	a.t.Helper()
	check(a.t, a.db.Migrate(waitContext(a.t)))
	q, err := a.db.Queue(a.t.Context(), "test", false)
	check(a.t, err)
	a.queue = q.ID
	return a
}

func waitContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	t.Cleanup(cancel)
	return ctx
}

// run executes sql in a transaction and commits it.
func (a *app[Tx]) run(sql string) {
	a.t.Helper()
	check(a.t, a.begin(func(tx Tx) error { return a.exec(waitContext(a.t), tx, sql) }))
}

// require checks that the first column of a query, printed as a slice, equals want.
func (a *app[Tx]) require(sql, want string) {
	a.t.Helper()
	check(a.t, a.begin(func(tx Tx) error { a.requireIn(tx, sql, want); return nil }))
}

func (a *app[Tx]) requireIn(tx Tx, sql, want string) {
	a.t.Helper()
	if got, err := a.query(a.t.Context(), tx, sql); err != nil || fmt.Sprint(got) != want {
		a.t.Errorf("%s: got %v and error %v, want %s", sql, got, err, want)
	}
}

func (a *app[Tx]) accept(n byte) delivery.Receipt {
	a.t.Helper()
	receipts, err := a.db.Accept(waitContext(a.t), a.queue, func() []delivery.Entry {
		return []delivery.Entry{entry(n)}
	})
	check(a.t, err)
	return receipts[0]
}

// token is the claim token that app.lease uses.
const token = 7

// lease accepts a message and claims it.
func (a *app[Tx]) lease(n byte) (id int64) {
	a.t.Helper()
	id = a.accept(n).ID
	check(a.t, a.db.TransactOwn(a.t.Context(), func(tx Tx) error {
		_, err := a.db.Claim(a.t.Context(), tx, a.queue, delivery.Claim{Token: token, Limit: 10, Lease: time.Hour})
		return err
	}))
	return id
}

// complete completes a leased message. It waits if another transaction holds the message.
func (a *app[Tx]) complete(id int64) {
	a.t.Helper()
	called := false
	check(a.t, a.db.TransactMessage(waitContext(a.t), token, id, func(Tx) error { called = true; return nil }))
	if !called {
		a.t.Errorf("message %d is no longer leased", id)
	}
}

// transaction runs write in a transaction that holds the leased message id.
type transaction[Tx any] func(a *app[Tx], ctx context.Context, id int64, write func(Tx) error) error

// transactions returns each kind of transaction by its name.
func transactions[Tx any]() map[string]transaction[Tx] {
	hold := func(a *app[Tx], ctx context.Context, id int64, write func(Tx) error) func(Tx) error {
		return func(tx Tx) error {
			if _, err := a.db.Hold(ctx, tx, token, []int64{id}); err != nil {
				return err
			}
			return a.db.Savepoint(ctx, tx, write)
		}
	}
	return map[string]transaction[Tx]{
		"Transact": func(a *app[Tx], ctx context.Context, id int64, write func(Tx) error) error {
			return a.db.Transact(ctx, hold(a, ctx, id, write))
		},
		"TransactOwn": func(a *app[Tx], ctx context.Context, id int64, write func(Tx) error) error {
			return a.db.TransactOwn(ctx, hold(a, ctx, id, write))
		},
		"TransactMessage": func(a *app[Tx], ctx context.Context, id int64, write func(Tx) error) error {
			return a.db.TransactMessage(ctx, token, id, write)
		},
	}
}

// alterDatabase returns a statement that changes a setting for new connections.
func alterDatabase(change string) string {
	return `DO $$ BEGIN EXECUTE format('ALTER DATABASE %I ` + change + `', current_database()); END $$`
}
