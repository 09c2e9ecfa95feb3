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

	"github.com/msgpath/msgpath/cmd/internal/redact"
	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/postgres"
	"github.com/msgpath/msgpath/delivery/sqlite"
	"github.com/msgpath/msgpath/node"
)

const connectTimeout = 10 * time.Second // applies unless the URL sets a timeout

// Output says where and how a command prints its results, and receives its exit code.
type Output struct {
	Stdout, Stderr io.Writer
	JSON           bool // print one JSON object per line, for results that have a JSON form
	Code           int  // the exit code; a command that succeeds leaves it unchanged
}

// Database has the methods of an application's database that the "msgpath delivery" commands use.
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
	// outdatedErr is set if the tables have an older schema than this msgpath expects, because the application has not
	// migrated them yet. Commands that do not depend on the missing migrations still work.
	outdatedErr error

	statuses    []delivery.Status
	databaseArg string // the database argument in suggested commands; see quoteOrRedact
	close       func()
}

// Close closes the database.
func (q *Queues) Close() { q.close() }

// Run calls command. If the schema is outdated, Run prints a warning or, if command fails, puts q.outdatedErr in
// front of the error as its likely cause.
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
		return nil, fmt.Errorf("%s: %w", quoteOrRedact(database), err)
	}
	version, latest, err := q.Version(ctx)
	if err == nil {
		q.statuses, err = q.Status(ctx)
	}
	if version < latest {
		q.outdatedErr = fmt.Errorf("%s: the tables have version %d, and this msgpath is made for %d: start the upgraded application, "+
			"which calls Migrate, or use the msgpath of the application's release",
			quoteOrRedact(database), version, latest)
	}
	pg, isPg := errors.AsType[*pgconn.PgError](err)
	isMissingTable := isPg && pg.Code == "42P01" || err != nil && strings.Contains(err.Error(), "no such table")
	if isMissingTable {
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
		return nil, fmt.Errorf("%s: %w", quoteOrRedact(database), err)
	}
	q.databaseArg = quoteOrRedact(database)
	return q, nil
}

// connect opens the database, which must exist.
func connect(ctx context.Context, database string) (*Queues, error) {
	if file, ok := strings.CutPrefix(database, "sqlite:"); ok {
		if _, err := os.Stat(file); err != nil {
			return nil, errors.Unwrap(err)
		}
		// Do not use sqlite.Open: it would create a missing file, or change the settings of another program's database.
		db, err := sql.Open("sqlite", "file:"+url.PathEscape(file)+"?mode=rw&_busy_timeout=10000&_pragma=fullfsync(1)")
		if err != nil {
			return nil, err
		}
		return &Queues{Database: sqlite.New(db), close: func() { db.Close() }}, nil
	}
	if !strings.HasPrefix(database, "postgres") {
		return nil, errors.New("want sqlite:FILE or postgres://USER@HOST/DATABASE")
	}
	// ArchiveFile is called only to validate the URL, because its error does not reveal the password.
	if _, err := node.ArchiveFile(database); err != nil {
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

// quoteOrRedact returns database quoted for a shell, or the placeholder DATABASE if it may contain a password.
func quoteOrRedact(database string) string {
	if redact.HasPassword(database) {
		return "DATABASE"
	}
	if needsQuotes.MatchString(database) {
		return "'" + strings.ReplaceAll(database, "'", `'\''`) + "'"
	}
	return database
}

// diagnose returns the health of a queue. An outdated schema may lack the columns in which processes record their
// heartbeats. In that case diagnose tries again with a wrapper that does not implement delivery.Monitor, so that
// delivery.Diagnose does not read those columns.
func (q *Queues) diagnose(ctx context.Context, s delivery.Status) (delivery.Health, error) {
	h, err := delivery.Diagnose(ctx, q.Database, s)
	pg, isPg := errors.AsType[*pgconn.PgError](err)
	isMissingColumn := isPg && pg.Code == "42703" || err != nil && strings.Contains(err.Error(), "no such column")
	if isMissingColumn {
		return delivery.Diagnose(ctx, struct{ delivery.Operator }{q.Database}, s)
	}
	return h, err
}
