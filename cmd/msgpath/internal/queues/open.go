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

const connectTimeout = 10 * time.Second // unless the URL sets it

// Output is where results go.
type Output struct {
	Stdout, Stderr io.Writer
	JSON           bool // an object in each line, where a result has that form
	Code           int  // set to the exit code if that is not 0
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
	// outdated says that the application has not migrated the tables to this release, or is nil. What
	// needs nothing of the missing migrations works nevertheless.
	outdated error

	all   []delivery.Status
	name  string // of the database, for commands to type
	close func()
}

// Close closes the database.
func (q *Queues) Close() { q.close() }

// Run runs a command. On outdated tables it warns, or gives that as the cause if the command fails.
func (q *Queues) Run(out *Output, command func(*Queues, *Output) error) error {
	err := command(q, out)
	switch {
	case q.outdated == nil:
	case err != nil:
		err = fmt.Errorf("%w (%w)", q.outdated, err)
	default:
		fmt.Fprintln(out.Stderr, "msgpath:", q.outdated)
	}
	return err
}

// Open opens sqlite:FILE or a PostgreSQL URL, and reads the state of a consumer's queues, or of all for "".
func Open(ctx context.Context, database, consumer string) (*Queues, error) {
	q, err := connect(ctx, database)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", shown(database), err)
	}
	version, latest, err := q.Version(ctx)
	if err == nil {
		q.all, err = q.Status(ctx)
	}
	if version < latest {
		q.outdated = fmt.Errorf("%s: the tables have version %d, and this msgpath is made for %d: start the upgraded application, "+
			"which calls Migrate, or use the msgpath of the application's release", shown(database), version, latest)
	}
	pg, isPg := errors.AsType[*pgconn.PgError](err)
	if isPg && pg.Code == "42P01" || err != nil && strings.Contains(err.Error(), "no such table") {
		err = errors.New("there are no tables of package delivery: no application has used it with this database")
	}
	if err == nil && consumer != "" {
		q.all = slices.DeleteFunc(q.all, func(s delivery.Status) bool { return s.Consumer != consumer })
		if len(q.all) == 0 {
			err = fmt.Errorf("there is no consumer %q", consumer)
		}
	}
	if err != nil {
		q.close()
		return nil, fmt.Errorf("%s: %w", shown(database), err)
	}
	q.name = shown(database)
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
	if _, err := node.ArchiveFile(database); err != nil { // says nothing of a password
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

// shown returns the database as a word for a shell, or DATABASE if it may have a password.
func shown(database string) string {
	if redact.HasPassword(database) {
		return "DATABASE"
	}
	if needsQuotes.MatchString(database) {
		return "'" + strings.ReplaceAll(database, "'", `'\''`) + "'"
	}
	return database
}

// health diagnoses a queue. Tables that the application has not migrated yet hold no reports.
func (q *Queues) health(ctx context.Context, s delivery.Status) (delivery.Health, error) {
	h, err := delivery.Diagnose(ctx, q.Database, s)
	pg, isPg := errors.AsType[*pgconn.PgError](err)
	if isPg && pg.Code == "42703" || err != nil && strings.Contains(err.Error(), "no such column") {
		return delivery.Diagnose(ctx, struct{ delivery.Operator }{q.Database}, s)
	}
	return h, err
}
