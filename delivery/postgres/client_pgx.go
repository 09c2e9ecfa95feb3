package postgres

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/msgpath/msgpath/delivery/internal/perpool"
)

// cancelTimeout bounds the request that cancels the statement of an abandoned connection.
const cancelTimeout = time.Second

const beginOwnSQL = "BEGIN ISOLATION LEVEL READ COMMITTED"

// planSQL makes PostgreSQL plan each statement anew: a plan that was made while a table was
// empty would read all of it for a minute after the table has grown.
const planSQL = "SET LOCAL plan_cache_mode = force_custom_plan"

// pgxClient is the client for a pool of pgx.
type pgxClient struct{ pool *pgxpool.Pool }

func (c pgxClient) connections() perpool.Pool { return pgxPool(c) }

// connectOutside makes a pool of its own, so that the application's hooks run, which may supply a password or a role.
func (c pgxClient) connectOutside(ctx context.Context) (*pgx.Conn, func(), error) {
	pool, err := poolOfOneLike(ctx, c.pool)
	if err != nil {
		return nil, nil, err
	}
	defer pool.Close()
	pooled, err := pool.Acquire(ctx)
	if err != nil {
		return nil, nil, err
	}
	conn := pooled.Hijack() // the pool would wait for up to 15 s to close one whose statement has timed out
	return conn, func() {
		if forget := c.pool.Config().BeforeClose; forget != nil {
			forget(conn)
		}
		_ = conn.Close(ctx)
	}, nil
}

func (c pgxClient) transact(ctx context.Context, o opening, write func(pgx.Tx) error) (err error) {
	pooled, err := c.pool.Acquire(ctx)
	if err != nil {
		return err
	}
	conn := pooled.Conn()
	stop := watch(ctx, func() {
		pooled.Hijack() // frees the place in the pool: write may keep conn for ever
		sever(conn.PgConn())
	})
	defer func() {
		if stop() {
			c.release(ctx, pooled, o.own, err)
			return
		}
		if forget := c.pool.Config().BeforeClose; forget != nil {
			forget(conn)
		}
		err = interrupted(ctx, err)
	}()

	begin := "BEGIN"
	if o.own {
		begin = beginOwnSQL
	}
	tx, err := conn.BeginTx(ctx, pgx.TxOptions{BeginQuery: begin + "; " + o.sql})
	if err != nil {
		return err
	}
	defer func() {
		if code(err) == readOnly {
			_ = conn.Close(ctx) // within the transaction, so that a pooler drops its connection too
		}
		_ = tx.Rollback(ctx) // does nothing after a commit, and closes the connection if it fails
	}()
	if err := write(&transaction{Tx: tx}); err != nil {
		return err
	}
	return tx.Commit(ctx)
}

// sever ends the session of a connection that another goroutine may be using. So it touches only the
// socket: pgx finds out with the next read or write.
func sever(conn *pgconn.PgConn) {
	socket := conn.Conn()
	_ = socket.SetDeadline(time.Now())
	// A server that runs a statement does not notice a closed socket, and a pooler forwards the
	// request only for a client that is still connected. The server's timeouts cover a failure.
	ctx, cancel := context.WithTimeout(context.Background(), cancelTimeout)
	defer cancel()
	_ = conn.CancelRequest(ctx)
	_ = socket.Close()
}

// release gives back a connection whose transaction has ended with err, unless its server is read-only.
func (c pgxClient) release(ctx context.Context, pooled *pgxpool.Conn, own bool, err error) {
	conn := pooled.Conn()
	if code(err) == readOnly {
		_ = conn.Close(ctx)
		if own { // no handler has caused it, so the pool's other connections lead to that server too
			c.pool.Reset()
		}
	} else if conn.PgConn().TxStatus() != 'I' {
		_, _ = conn.Exec(ctx, "ROLLBACK") // the pool closes the connection if this fails
	}
	pooled.Release()
}

func (pgxClient) handle(tx pgx.Tx, write func(pgx.Tx) error) error {
	if err := write(handlerTx{tx}); err != nil {
		return err
	}
	switch tx.Conn().PgConn().TxStatus() {
	case 'E':
		return errIgnored
	case 'I':
		return errEnded
	}
	return nil
}

func (pgxClient) query(ctx context.Context, tx pgx.Tx, s statement) (err error) {
	if len(s.into) == 0 {
		_, err = tx.Exec(ctx, s.sql, s.args...)
	} else {
		var rows pgx.Rows
		if rows, err = tx.Query(ctx, s.sql, s.args...); err == nil {
			defer rows.Close()
			err = s.read(rows)
		}
	}
	// tx may be the application's, which no release follows. It keeps a connection that it has itself made read-only.
	if code(err) == readOnly {
		if conn := tx.Conn(); conn.PgConn().ParameterStatus("in_hot_standby") != "off" ||
			conn.PgConn().ParameterStatus("default_transaction_read_only") != "off" {
			_ = conn.Close(ctx)
		}
	}
	return err
}

// queryAlone takes one round trip. The server never waits for the client within it, and needs no limits.
func (c pgxClient) queryAlone(ctx context.Context, next func() statement) (err error) {
	pooled, err := c.pool.Acquire(ctx)
	if err != nil {
		return err
	}
	defer func() { c.release(ctx, pooled, true, err) }()
	s := next()
	var batch pgx.Batch
	batch.Queue(beginOwnSQL)
	batch.Queue(planSQL)
	if queued := batch.Queue(s.sql, s.args...); len(s.into) > 0 {
		queued.Query(func(rows pgx.Rows) error { return s.read(rows) })
	}
	batch.Queue("COMMIT")
	return pooled.SendBatch(ctx, &batch).Close()
}

func (c pgxClient) exec(ctx context.Context, sql string) error {
	_, err := c.pool.Exec(ctx, sql)
	return err
}
