package actor

import (
	"context"
	"database/sql"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/postgres"
	"github.com/msgpath/msgpath/delivery/sqlite"
)

// Database is the database of the example application. It also contains the tables of package delivery.
type Database[Tx any] struct {
	delivery.Database[Tx]
	Exec  func(ctx context.Context, tx Tx, query string) error
	Count func(ctx context.Context, query string) (int, error)
	Close func() error
}

// Create creates the tables of package delivery, the producer's table "orders" and the consumer's table "invoices".
func (db Database[Tx]) Create(ctx context.Context) error {
	if err := db.Migrate(ctx); err != nil {
		return err
	}
	return db.Transact(ctx, func(tx Tx) error {
		return db.Exec(ctx, tx, "CREATE TABLE orders (number INTEGER NOT NULL); CREATE TABLE invoices (number INTEGER NOT NULL)")
	})
}

// Insert adds a row for the order with the given number to table.
func (db Database[Tx]) Insert(ctx context.Context, tx Tx, table string, number int) error {
	return db.Exec(ctx, tx, fmt.Sprintf("INSERT INTO %s (number) VALUES (%d)", table, number))
}

// Rows returns how many rows table has for the order with the given number.
func (db Database[Tx]) Rows(ctx context.Context, table string, number int) (int, error) {
	return db.Count(ctx, fmt.Sprintf("SELECT count(*) FROM %s WHERE number = %d", table, number))
}

// IsPostgres reports whether database is a PostgreSQL URL rather than the path of an SQLite file.
func IsPostgres(database string) bool { return strings.HasPrefix(database, "postgres:") }

// OpenSQLite opens the SQLite database in file.
func OpenSQLite(_ context.Context, file string) (Database[*sql.Tx], error) {
	db, err := sqlite.Open(file)
	if err != nil {
		return Database[*sql.Tx]{}, err
	}
	return Database[*sql.Tx]{
		Database: sqlite.New(db),
		Exec: func(ctx context.Context, tx *sql.Tx, query string) error {
			_, err := tx.ExecContext(ctx, query)
			return err
		},
		Count: func(ctx context.Context, query string) (n int, err error) {
			err = db.QueryRowContext(ctx, query).Scan(&n)
			return n, err
		},
		Close: db.Close,
	}, nil
}

// OpenPostgres connects to the PostgreSQL database at url.
func OpenPostgres(ctx context.Context, url string) (Database[pgx.Tx], error) {
	pool, err := pgxpool.New(ctx, url)
	if err != nil {
		return Database[pgx.Tx]{}, err
	}
	return Database[pgx.Tx]{
		Database: postgres.New(pool),
		Exec: func(ctx context.Context, tx pgx.Tx, query string) error {
			_, err := tx.Exec(ctx, query)
			return err
		},
		Count: func(ctx context.Context, query string) (n int, err error) {
			err = pool.QueryRow(ctx, query).Scan(&n)
			return n, err
		},
		Close: func() error { pool.Close(); return nil },
	}, nil
}
