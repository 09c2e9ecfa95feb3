package inboxbench

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/msgpath/msgpath/delivery/sqlite"
)

// sqliteFiles opens the SQLite databases of a benchmark.
type sqliteFiles struct {
	database string // see newSQLiteFile
}

// open creates a database in a new file. connections is the size of the pool for the measured work.
func (f sqliteFiles) open(ctx context.Context, connections int) (*inboxStore[*sql.Tx], error) {
	file, remove, err := newSQLiteFile(f.database)
	if err != nil {
		return nil, err
	}
	measuredDB, err := sqlite.Open(file)
	if err != nil {
		return nil, errors.Join(err, remove())
	}
	observerDB, err := sqlite.Open(file) // a second pool, for queries that sample or verify the database
	if err != nil {
		return nil, errors.Join(err, measuredDB.Close(), remove())
	}
	measuredDB.SetMaxOpenConns(connections)
	observerDB.SetMaxOpenConns(observerConnections)
	s := &inboxStore[*sql.Tx]{
		Database: sqlite.New(measuredDB), observer: sqlite.New(observerDB), observerDB: observerDB,
		execInTx: func(ctx context.Context, tx *sql.Tx, query string, args ...any) error {
			_, err := tx.ExecContext(ctx, query, args...)
			return err
		},
		exec: func(ctx context.Context, query string, args ...any) error {
			_, err := measuredDB.ExecContext(ctx, query, args...)
			return err
		},
		sizeQuery: `SELECT sum(d.pgsize) FILTER (WHERE s.type = 'table'), sum(d.pgsize) FILTER (WHERE s.type = 'index'), sum(d.pgsize), NULL
				FROM dbstat d JOIN sqlite_schema s ON s.name = d.name WHERE s.tbl_name <> 'effects'`,
		serialType:  "INTEGER PRIMARY KEY AUTOINCREMENT",
		environment: describeEnvironment("modernc.org/sqlite"),
		close:       func() error { return errors.Join(measuredDB.Close(), observerDB.Close(), remove()) },
	}
	s.environment.Storage = "file on disk, in the process that measures"
	err = s.prepare(ctx)
	if err == nil {
		err = s.observerDB.QueryRowContext(ctx, "SELECT sqlite_version()").Scan(&s.environment.SQLite)
	}
	var journal, synchronous string
	if err == nil {
		err = errors.Join(measuredDB.QueryRowContext(ctx, "PRAGMA journal_mode").Scan(&journal),
			measuredDB.QueryRowContext(ctx, "PRAGMA synchronous").Scan(&synchronous))
	}
	s.environment.Durability = map[string]string{"journal_mode": journal, "synchronous": synchronous}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("create SQLite database: %w", err), s.close())
	}
	return s, nil
}
