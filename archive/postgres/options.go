package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// Defaults of [Options].
const (
	DefaultPatience = time.Minute
	DefaultTimeout  = 10 * time.Second
	DefaultReaders  = 4
)

// connectTimeout bounds one attempt to connect to one host, unless the URL sets it.
const connectTimeout = 5 * time.Second

// Options say how a database is used. The zero value holds the defaults.
type Options struct {
	// Patience is how long inserts are repeated while the server is away, counted from the
	// first failure. From then on each insert has one attempt, until one works. Patience also
	// bounds how long a stopping node waits. 0: DefaultPatience.
	Patience time.Duration

	// Timeout is when the server ends a statement, or an idle transaction. This side gives
	// up after twice as long, connecting included. The times of a claim are multiples of it, see
	// [Database.Join]. 0: DefaultTimeout.
	Timeout time.Duration

	Readers int // most connections for queries, beside one for writes and up to two for the retention; 0: DefaultReaders

	// ReadOnly opens tables that exist, and changes nothing: Insert and Delete fail.
	ReadOnly bool

	Logger *slog.Logger // logs migrations and outages; nil: slog.Default()
}

// Validate reports everything wrong with o.
func (o Options) Validate() error {
	var errs []error
	bad := func(format string, args ...any) {
		errs = append(errs, fmt.Errorf("postgres: options: "+format, args...))
	}
	if o.Patience < 0 {
		bad("Patience %v is negative", o.Patience)
	}
	if o.Timeout < 0 || o.Timeout > 0 && o.Timeout < time.Millisecond {
		bad("Timeout %v is under 1 ms", o.Timeout)
	}
	if o.Readers < 0 || o.Readers > 1000 {
		bad("Readers %d: want 0 to 1000", o.Readers)
	}
	return errors.Join(errs...)
}

func (o Options) withDefaults() Options {
	o.Patience = cmp.Or(o.Patience, DefaultPatience)
	o.Timeout = cmp.Or(o.Timeout, DefaultTimeout)
	o.Readers = cmp.Or(o.Readers, DefaultReaders)
	o.Logger = cmp.Or(o.Logger, slog.Default())
	return o
}

// IsURL reports whether name begins as the URL of a PostgreSQL database does.
func IsURL(name string) bool {
	return strings.HasPrefix(name, "postgres://") || strings.HasPrefix(name, "postgresql://")
}

// Check returns what is wrong with a URL or keyword string that Open refuses without
// asking a server, nil if it would ask. The error has no part of url.
func Check(url string) error {
	_, err := parse(url)
	return err
}

// parse returns the settings of url, of the environment and of libpq's files.
func parse(url string) (*pgxpool.Config, error) {
	if !IsURL(url) && !strings.Contains(url, "=") {
		return nil, errors.New("want postgres://USER@HOST:PORT/DATABASE or host=HOST dbname=DATABASE …")
	}
	if IsURL(url) && hasStrayAt(url) {
		return nil, errors.New("@ elsewhere than before the host: percent-encode the password (@ is %40, / is %2F) and any other @")
	}
	c, err := pgxpool.ParseConfig(url)
	if err != nil {
		return nil, withoutSecrets(err)
	}
	return c, nil
}

// hasStrayAt reports whether a URL has an @ that does not end its user and password. The
// driver would take the end of such a password for the host or the database, and show it.
func hasStrayAt(url string) bool {
	_, rest, _ := strings.Cut(url, "://")
	user, rest, ok := strings.Cut(rest, "@")
	return ok && (strings.Contains(user, "/") || strings.Contains(rest, "@"))
}

// withoutSecrets returns the driver's error for a URL without the parts that it cites: any
// part of a malformed URL may be the password.
func withoutSecrets(err error) error {
	const prefix = "cannot parse ``: "
	var parse *pgconn.ParseConfigError
	if !errors.As(err, &parse) {
		return errors.New("not a PostgreSQL URL")
	}
	bare := *parse
	bare.ConnString = ""
	what, ok := strings.CutPrefix(bare.Error(), prefix)
	if !ok {
		return errors.New("not a PostgreSQL URL")
	}
	if i := strings.IndexAny(what, `:("`); i > 0 {
		what = what[:i]
	}
	return fmt.Errorf("%s (the value is not shown: it may be the password)", strings.TrimSpace(what))
}

// pool returns the settings of up to n connections.
func (o Options) pool(base *pgxpool.Config, n int) *pgxpool.Config {
	c := base.Copy()
	c.MaxConns, c.MinConns, c.MinIdleConns = int32(n), 0, 0
	c.ConnConfig = o.connection(base, o.Timeout)
	return c
}

// connection returns the settings of a connection whose statements end after limit; 0: never.
func (o Options) connection(base *pgxpool.Config, limit time.Duration) *pgx.ConnConfig {
	c := base.ConnConfig.Copy()
	c.ConnectTimeout = cmp.Or(c.ConnectTimeout, connectTimeout)
	c.RuntimeParams["application_name"] = cmp.Or(c.RuntimeParams["application_name"], "msgpath")

	// PgBouncer refuses these as startup parameters, so they are set after connecting.
	settings := map[string]string{
		"statement_timeout":                   strconv.FormatInt(limit.Milliseconds(), 10),
		"idle_in_transaction_session_timeout": strconv.FormatInt(o.Timeout.Milliseconds(), 10),
		// These scans read all rows of a topic, or of the table, to return one page. The planner chooses
		// them for a topic that it takes for rare.
		"enable_seqscan":    "off",
		"enable_bitmapscan": "off",
		"jit":               "off", // compiling takes longer than any of these statements
	}
	if path, ok := c.RuntimeParams["search_path"]; ok {
		settings["search_path"] = path
	}
	var calls []string
	var args [][]byte
	for name, value := range settings {
		delete(c.RuntimeParams, name)
		args = append(args, []byte(value))
		calls = append(calls, fmt.Sprintf("set_config('%s', $%d, FALSE)", name, len(args)))
	}
	set, timeout := "SELECT "+strings.Join(calls, ", "), c.ConnectTimeout
	c.AfterConnect = func(ctx context.Context, conn *pgconn.PgConn) error {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return conn.ExecParams(ctx, set, args, nil, nil, nil).Read().Err
	}
	return c
}
