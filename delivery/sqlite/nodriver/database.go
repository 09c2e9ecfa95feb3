package nodriver

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"runtime"
	"strings"
	"sync/atomic"

	"github.com/pressly/goose/v3"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/internal/migrations"
	schema "github.com/msgpath/msgpath/delivery/sqlite/migrations"
)

// files has the migrations in a folder, as package migrations wants them.
var files folder

type folder struct{}

func (folder) Open(name string) (fs.File, error) {
	if name == "migrations" {
		name = "."
	}
	return schema.Files.Open(strings.TrimPrefix(name, "migrations/"))
}

// Database keeps receipts and work in the tables delivery_* of an SQLite database.
type Database struct {
	db       *sql.DB
	turns    *turns
	prepared atomic.Pointer[map[string]*sql.Stmt] // the frequent statements; nil before the first transaction with tables
}

var (
	_ delivery.Database[*sql.Tx]   = (*Database)(nil)
	_ delivery.Bookkeeper[*sql.Tx] = (*Database)(nil)
	_ delivery.Completer[*sql.Tx]  = (*Database)(nil)
)

// New returns a Database in db, which the application closes. All Databases in db queue for their turn to write.
func New(db *sql.DB) *Database {
	return &Database{db: db, turns: turnsOf(db)}
}

// Migrate implements delivery.Operator. It refuses connections that may lose what they have committed.
func (d *Database) Migrate(ctx context.Context) error {
	if err := d.checkSettings(ctx, runtime.GOOS); err != nil {
		return fmt.Errorf("sqlite: migrate: %w", err)
	}
	var err error
	for range 5 { // a step fails if another process has just done it
		err = d.upgrade(ctx)
		if err == nil || errors.Is(err, migrations.ErrLater) || ctx.Err() != nil {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("sqlite: migrate: %w", err)
	}
	return nil
}

// upgrade runs the migrations that the database lacks. The error wraps migrations.ErrLater if it has more.
func (d *Database) upgrade(ctx context.Context) error {
	p, err := goose.NewProvider(goose.DialectSQLite3, d.db, schema.Files, goose.WithTableName(migrations.VersionTable),
		goose.WithDisableGlobalRegistry(true), goose.WithLogger(goose.NopLogger()))
	if err != nil {
		return err
	}
	version, latest, err := p.GetVersions(ctx)
	if err != nil {
		return err
	}
	if version > latest {
		return migrations.Later(version, latest)
	}
	_, err = p.Up(ctx)
	return err
}

// checkSettings returns what is wrong with the settings of a connection on an operating system.
func (d *Database) checkSettings(ctx context.Context, system string) error {
	conn, err := d.db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	var journal string
	var synchronous int
	if err := conn.QueryRowContext(ctx, "PRAGMA journal_mode").Scan(&journal); err != nil {
		return err
	}
	if err := conn.QueryRowContext(ctx, "PRAGMA synchronous").Scan(&synchronous); err != nil {
		return err
	}
	const remedy = "open the database with sqlite.Open, or add _journal_mode=WAL&_synchronous=FULL to its data source name" +
		" (with github.com/glebarez: _pragma=journal_mode(WAL)&_pragma=synchronous(FULL))"
	enough := map[string]int{"wal": 2, "truncate": 2, "persist": 2, "delete": 3} // FULL, and EXTRA
	switch least, durable := enough[journal]; {
	case !durable:
		return fmt.Errorf("journal_mode is %s, and a crash would corrupt the database: %s", journal, remedy)
	case synchronous < least:
		return fmt.Errorf("with journal_mode %s and synchronous %s, a power failure would lose accepted messages: %s",
			journal, [...]string{"OFF", "NORMAL", "FULL"}[synchronous], remedy)
	}
	if system == "darwin" { // whose fsync leaves the data in the drive's cache
		var full bool
		if err := conn.QueryRowContext(ctx, "PRAGMA fullfsync").Scan(&full); err != nil {
			return err
		}
		if !full {
			return errors.New("on macOS, a power failure would lose accepted messages without fullfsync: " +
				"open the database with sqlite.Open, or add _pragma=fullfsync(1) to its data source name")
		}
	}
	return nil
}

// Version returns the version of the tables, and the one to which Migrate brings them.
func (d *Database) Version(ctx context.Context) (version, latest int64, err error) {
	if err := d.db.QueryRowContext(ctx, migrations.VersionSQL).Scan(&version); err != nil {
		return 0, 0, fmt.Errorf("sqlite: version: %w", err)
	}
	return version, migrations.Latest(files), nil
}

// SQL implements delivery.Operator.
func (d *Database) SQL() string {
	return migrations.SQL(files, `    id         INTEGER   PRIMARY KEY AUTOINCREMENT,
    version_id INTEGER   NOT NULL,
    is_applied INTEGER   NOT NULL,
    tstamp     TIMESTAMP DEFAULT (datetime('now'))`)
}

// prepare prepares the frequent statements, unless there are no tables yet.
func (d *Database) prepare(ctx context.Context) error {
	all := make(map[string]*sql.Stmt, len(frequent))
	for _, query := range frequent {
		stmt, err := d.db.PrepareContext(ctx, query)
		if err != nil {
			for _, stmt := range all {
				_ = stmt.Close()
			}
			if code(err) == errorCode {
				return nil
			}
			return err
		}
		all[query] = stmt
	}
	d.prepared.Store(&all)
	return nil
}

// statement returns a statement of tx, prepared before if it is frequent.
func (d *Database) statement(ctx context.Context, tx *sql.Tx, query string) (*sql.Stmt, error) {
	if all := d.prepared.Load(); all != nil && (*all)[query] != nil {
		return tx.StmtContext(ctx, (*all)[query]), nil
	}
	return tx.PrepareContext(ctx, query)
}

// exec runs a statement of tx and returns how many rows it has changed.
func (d *Database) exec(ctx context.Context, tx *sql.Tx, query string, args ...any) (int, error) {
	stmt, err := d.statement(ctx, tx, query)
	if err != nil {
		return 0, err
	}
	return exec(ctx, stmt, args...)
}

// exec returns how many rows a statement has changed.
func exec(ctx context.Context, stmt *sql.Stmt, args ...any) (int, error) {
	result, err := stmt.ExecContext(ctx, args...)
	if err != nil {
		return 0, err
	}
	n, err := result.RowsAffected()
	return int(n), err
}

// each calls row after each row of a query was scanned into dest.
func (d *Database) each(ctx context.Context, tx *sql.Tx, query string, args, dest []any, row func()) error {
	stmt, err := d.statement(ctx, tx, query)
	if err != nil {
		return err
	}
	rows, err := stmt.QueryContext(ctx, args...)
	if err != nil {
		return err
	}
	return scan(rows, dest, row)
}

// scan calls row after each of rows was scanned into dest.
func scan(rows *sql.Rows, dest []any, row func()) error {
	defer rows.Close()
	for rows.Next() {
		if err := rows.Scan(dest...); err != nil {
			return err
		}
		row()
	}
	return rows.Err()
}
