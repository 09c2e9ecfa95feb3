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

// Queues are the queues of an open database.
type Queues struct {
	delivery.Operator
	all   []delivery.Status
	name  string // of the database, for commands to type
	close func()
}

// Close closes the database.
func (q *Queues) Close() { q.close() }

// Open opens sqlite:FILE or a PostgreSQL URL, and reads the state of a consumer's queues, or of all for "".
func Open(ctx context.Context, database, consumer string) (*Queues, error) {
	q, err := connect(ctx, database)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", shown(database), err)
	}
	q.all, err = q.Status(ctx)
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
		db, err := sql.Open("sqlite", "file:"+url.PathEscape(file)+"?mode=rw&_busy_timeout=10000")
		if err != nil {
			return nil, err
		}
		return &Queues{Operator: sqlite.New(db), close: func() { db.Close() }}, nil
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
	return &Queues{Operator: postgres.New(pool), close: pool.Close}, nil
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
	h, err := delivery.Diagnose(ctx, q.Operator, s)
	pg, isPg := errors.AsType[*pgconn.PgError](err)
	if isPg && pg.Code == "42703" || err != nil && strings.Contains(err.Error(), "no such column") {
		return delivery.Diagnose(ctx, struct{ delivery.Operator }{q.Operator}, s)
	}
	return h, err
}
