package queues

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/postgres"
	"github.com/msgpath/msgpath/delivery/sqlite"
	"github.com/msgpath/msgpath/internal/redact"
	"github.com/msgpath/msgpath/node"
)

const connectTimeout = 10 * time.Second // applies unless the URL sets a timeout

// Output is where results go.
type Output struct {
	Stdout, Stderr io.Writer
	JSON           bool // print one JSON object per line, for results that have a JSON form
	Code           int  // the exit code, which a command sets only if it is not 0
}

// Database is what the commands need of an application's database.
type Database interface {
	delivery.Operator
	delivery.Monitor
	Retry(ctx context.Context, queue int64, ids []int64, reason string) (int, error)
	Discard(ctx context.Context, queue int64, ids []int64, reason string) (int, error)
	Completed(ctx context.Context, queue int64) (all, kept int64, err error)
	Version(ctx context.Context) (version, latest int64, err error)
}

// Queues are the queues of an open database.
type Queues struct {
	Database
	// outdatedErr is nil unless the application has yet to migrate the tables to this release. Commands that do not
	// depend on the missing migrations still work.
	outdatedErr error

	statuses    []delivery.Status
	databaseArg string // how the database is written in the commands that the output suggests
	close       func()
}

// Close closes the database.
func (q *Queues) Close() { q.close() }

// Run calls command. If the tables are outdated, Run prints a warning or, if command fails, names the outdated
// tables in the error as the cause.
func (q *Queues) Run(out *Output, command func(*Queues, *Output) error) error {
	err := command(q, out)
	switch {
	case q.outdatedErr == nil:
	case err != nil:
		err = fmt.Errorf("%w (%w)", q.outdatedErr, err)
	default:
		fmt.Fprintln(out.Stderr, "msgpath:", q.outdatedErr)
	}
	return err
}

// Open opens database, which is sqlite:FILE or a PostgreSQL URL, and reads the status of consumer's queues. If
// consumer is "", it reads the status of all queues.
func Open(ctx context.Context, database, consumer string) (*Queues, error) {
	q, err := connect(ctx, database)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", shellWord(database), err)
	}
	version, latest, err := q.Version(ctx)
	if err == nil {
		q.statuses, err = q.Status(ctx)
	}
	if version < latest {
		q.outdatedErr = fmt.Errorf("%s: the tables have version %d, and this msgpath is made for %d: start the upgraded application, "+
			"which calls Migrate, or use the msgpath of the application's release", shellWord(database), version, latest)
	}
	pg, isPg := errors.AsType[*pgconn.PgError](err)
	if isPg && pg.Code == "42P01" || err != nil && strings.Contains(err.Error(), "no such table") {
		err = errors.New("there are no tables of package delivery: no application has used it with this database")
	}
	if err == nil && consumer != "" {
		q.statuses = slices.DeleteFunc(q.statuses, func(s delivery.Status) bool { return s.Consumer != consumer })
		if len(q.statuses) == 0 {
			err = fmt.Errorf("there is no consumer %q", consumer)
		}
	}
	if err != nil {
		q.close()
		return nil, fmt.Errorf("%s: %w", shellWord(database), err)
	}
	q.databaseArg = shellWord(database)
	return q, nil
}

// connect opens the database, which must exist.
func connect(ctx context.Context, database string) (*Queues, error) {
	if file, ok := strings.CutPrefix(database, "sqlite:"); ok {
		if _, err := os.Stat(file); err != nil {
			return nil, errors.Unwrap(err)
		}
		// sqlite.Open would create the file, or change the settings of another program's database.
		db, err := sql.Open("sqlite", "file:"+url.PathEscape(file)+"?mode=rw&_busy_timeout=10000&_pragma=fullfsync(1)")
		if err != nil {
			return nil, err
		}
		return &Queues{Database: sqlite.New(db), close: func() { db.Close() }}, nil
	}
	if !strings.HasPrefix(database, "postgres") {
		return nil, errors.New("want sqlite:FILE or postgres://USER@HOST/DATABASE")
	}
	if _, err := node.ArchiveFile(database); err != nil { // checks the URL, and keeps its password out of the error
		return nil, errors.Unwrap(err)
	}
	config, err := pgxpool.ParseConfig(database)
	if err != nil {
		return nil, err
	}
	config.ConnConfig.ConnectTimeout = cmp.Or(config.ConnConfig.ConnectTimeout, connectTimeout)
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return nil, err
	}
	return &Queues{Database: postgres.New(pool), close: pool.Close}, nil
}

var needsQuotes = regexp.MustCompile(`[^\w:/.,@%+=-]`)

// shellWord returns database quoted for a shell, or the placeholder DATABASE if it may contain a password.
func shellWord(database string) string {
	if redact.HasPassword(database) {
		return "DATABASE"
	}
	if needsQuotes.MatchString(database) {
		return "'" + strings.ReplaceAll(database, "'", `'\''`) + "'"
	}
	return database
}

// diagnose returns the health of a queue. Tables that the application has not migrated yet may lack the columns for
// process reports. diagnose then tries again, and hides the methods of delivery.Monitor, which read those columns.
func (q *Queues) diagnose(ctx context.Context, s delivery.Status) (delivery.Health, error) {
	h, err := delivery.Diagnose(ctx, q.Database, s)
	pg, isPg := errors.AsType[*pgconn.PgError](err)
	if isPg && pg.Code == "42703" || err != nil && strings.Contains(err.Error(), "no such column") {
		return delivery.Diagnose(ctx, struct{ delivery.Operator }{q.Database}, s)
	}
	return h, err
}
