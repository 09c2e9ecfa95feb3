package postgres

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/msgpath/msgpath/delivery/internal/perpool"
)

// sqlClient is the client for a pool of database/sql.
type sqlClient struct {
	db     *sql.DB
	latest *atomic.Pointer[pgx.Conn] // connection of the latest transaction, for its settings; nil with another driver
}

func (c sqlClient) connections() perpool.Pool { return perpool.SQL{DB: c.db, MayBeStacked: true} }

// connectOutside needs the driver pgx, because database/sql does not reveal its data source.
func (c sqlClient) connectOutside(ctx context.Context) (*pgx.Conn, func(), error) {
	latest := c.latest.Load()
	if latest == nil {
		return nil, nil, errors.New("the driver is not pgx")
	}
	conn, err := connectLike(ctx, latest)
	if err != nil {
		return nil, nil, err
	}
	return conn, func() { _ = conn.Close(ctx) }, nil
}

// transact skips the idle connections that the server has ended, which sql.DB.BeginTx does and sql.Conn.BeginTx
// cannot. Each failure removes one from the pool. It calls write at most once.
func (c sqlClient) transact(ctx context.Context, o opening, write func(*sql.Tx) error) error {
	for retries := c.db.Stats().OpenConnections; ; retries-- {
		called := false
		err := c.transactOnce(ctx, o, func(tx *sql.Tx) error {
			called = true
			return write(tx)
		})
		// lib/pq passes on a reset that follows its BEGIN, as from a server process that is just exiting.
		ended := errors.Is(err, driver.ErrBadConn) || errors.Is(err, syscall.ECONNRESET)
		if called || !ended || retries == 0 {
			return err
		}
	}
}

func (c sqlClient) transactOnce(ctx context.Context, o opening, write func(*sql.Tx) error) (err error) {
	conn, err := c.db.Conn(ctx)
	if err != nil {
		return err
	}
	// database/sql rolls back when life ends, but only after the statement that is running.
	life, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	underlying := pgxConn(conn)
	c.latest.Store(underlying)
	var beginning sync.Mutex // conn must not be closed while BeginTx takes it
	beginning.Lock()
	stop := watch(ctx, func() {
		if underlying != nil {
			sever(underlying.PgConn())
		} else {
			end() // lib/pq cancels its statement and marks the connection as bad
		}
		beginning.Lock()
		defer beginning.Unlock()
		if underlying != nil { // which does not know yet that it is severed, and must not be used again
			_ = conn.Raw(func(raw any) error {
				closeRaw(raw)
				end()
				return driver.ErrBadConn
			})
		}
		_ = conn.Close() // waits for the rollback
	})
	var options sql.TxOptions
	if o.own {
		options.Isolation = sql.LevelReadCommitted
	}
	tx, err := conn.BeginTx(life, &options)
	beginning.Unlock()
	standby := code(err) == notSupported // lib/pq begins with READ WRITE, which a standby refuses
	defer func() {
		unwritable := standby || code(err) == readOnly
		if tx != nil && !unwritable {
			_ = tx.Rollback() // does nothing after a commit
		}
		switch {
		case !stop():
			err = interrupted(ctx, err)
		case unwritable:
			discard(conn, tx)
			if o.own { // no handler has caused it, so the pool's other connections lead to that server too
				c.discardReadOnly(ctx)
			}
		default:
			_ = conn.Close() // fails if the driver has given it up
		}
	}()
	if err == nil && o.sql != "" {
		_, err = tx.ExecContext(ctx, o.sql)
	}
	if err == nil {
		err = write(tx)
	}
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return err
	}
	if err = tx.Commit(); errors.Is(err, sql.ErrTxDone) && ctx.Err() == nil {
		return errEnded
	}
	return err
}

// pgxConn returns the connection below conn if the driver is pgx, and otherwise nil.
func pgxConn(conn *sql.Conn) (underlying *pgx.Conn) {
	_ = conn.Raw(func(raw any) error { // fails only if conn is closed
		if c, ok := raw.(interface{ Conn() *pgx.Conn }); ok {
			underlying = c.Conn()
		}
		return nil
	})
	return underlying
}

// discard closes conn instead of giving it back. It does so within tx, so that a pooler drops its
// connection too. All errors say that the connection is closed.
func discard(conn *sql.Conn, tx *sql.Tx) {
	_ = conn.Raw(func(raw any) error { closeRaw(raw); return nil })
	if tx != nil {
		_ = tx.Rollback()
	}
	_ = conn.Raw(func(any) error { return driver.ErrBadConn })
}

// closeRaw closes a driver's connection.
func closeRaw(raw any) {
	switch c := raw.(type) {
	case interface{ Conn() *pgx.Conn }: // whose own Close may give it back to a pool of pgx
		ctx, cancel := context.WithTimeout(context.Background(), cancelTimeout)
		defer cancel()
		_ = c.Conn().Close(ctx)
	case driver.Conn:
		_ = c.Close()
	}
}

// discardReadOnly closes idle connections until the next one can write. The pool hands out the one that
// was used last.
func (c sqlClient) discardReadOnly(ctx context.Context) {
	for range c.db.Stats().Idle {
		conn, err := c.db.Conn(ctx)
		if err != nil {
			return
		}
		var readOnly string
		if err := conn.QueryRowContext(ctx, "SHOW transaction_read_only").Scan(&readOnly); err != nil || readOnly != "on" {
			_ = conn.Close()
			return
		}
		discard(conn, nil)
	}
}

func (sqlClient) savepoint(ctx context.Context, tx *sql.Tx, write func(*sql.Tx) error) (err error) {
	if _, err := tx.ExecContext(ctx, "SAVEPOINT delivery"); err != nil {
		return fmt.Errorf("postgres: set savepoint: %w", err)
	}
	released := false
	defer func() {
		if released {
			return
		}
		if _, undo := tx.ExecContext(context.WithoutCancel(ctx), "ROLLBACK TO SAVEPOINT delivery; RELEASE SAVEPOINT delivery"); undo != nil {
			_ = tx.Rollback() // now tx refuses every statement, and nothing is completed
			err = errors.Join(err, fmt.Errorf("postgres: roll back to savepoint: %w", undo))
		}
	}()
	if err := write(tx); err != nil {
		return err
	}
	_, err = tx.ExecContext(ctx, "RELEASE SAVEPOINT delivery")
	if released = err == nil; code(err) == failedTransaction {
		return errIgnored
	}
	return err
}

// handle leaves it to the commit to notice a failed transaction: database/sql does not show its state.
func (sqlClient) handle(tx *sql.Tx, write func(*sql.Tx) error) error { return write(tx) }

func (sqlClient) query(ctx context.Context, tx *sql.Tx, s statement) error {
	args := make([]any, len(s.args))
	for i, arg := range s.args {
		args[i] = portable(arg)
	}
	if len(s.into) == 0 {
		_, err := tx.ExecContext(ctx, s.sql, args...)
		return err
	}
	rows, err := tx.QueryContext(ctx, s.sql, args...)
	if err != nil {
		return err
	}
	defer rows.Close()
	return s.read(rows)
}

func (c sqlClient) queryAlone(ctx context.Context, next func() statement) error {
	return c.transact(ctx, opening{own: true, sql: planSQL + "; " + limits(ctx, maxIdle)}, func(tx *sql.Tx) error {
		return c.query(ctx, tx, next())
	})
}

func (c sqlClient) exec(ctx context.Context, sql string) error {
	_, err := c.db.ExecContext(ctx, sql)
	return err
}

// portable returns an argument as every driver accepts it: arrays and intervals in PostgreSQL's text format.
func portable(arg any) any {
	switch v := arg.(type) {
	case time.Duration:
		return interval(v)
	case []time.Duration:
		return array(v, interval)
	case []int64:
		return array(v, func(n int64) string { return strconv.FormatInt(n, 10) })
	case []bool:
		return array(v, strconv.FormatBool)
	case []string:
		return array(v, escaper.Replace)
	case [][]byte:
		return array(v, func(b []byte) string { return `\\x` + hex.EncodeToString(b) })
	}
	return arg
}

var escaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// interval formats d as a time of day: before version 15 the server takes no more than 32 bits of microseconds.
func interval(d time.Duration) string {
	sign := "+"
	if d < 0 {
		sign = "-"
	}
	d = d.Abs()
	return fmt.Sprintf("%s%d:%02d:%02d.%06d", sign, d/time.Hour, d/time.Minute%60, d/time.Second%60, d/time.Microsecond%1e6)
}

func array[E any](elements []E, format func(E) string) string {
	var text strings.Builder
	text.WriteByte('{')
	for i, e := range elements {
		if i > 0 {
			text.WriteByte(',')
		}
		text.WriteByte('"')
		text.WriteString(format(e))
		text.WriteByte('"')
	}
	text.WriteByte('}')
	return text.String()
}
