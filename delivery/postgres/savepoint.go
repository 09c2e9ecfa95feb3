package postgres

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// outerTx is the pgx.Tx that pgxClient.transact begins. Several handlers may write in it, one after another, each
// within a savepoint.
type outerTx struct {
	pgx.Tx
	lastSavepoint  string // name of the savepoint that a handler set last, or ""
	committedEarly bool   // a handler has executed COMMIT, so each further statement commits by itself
}

// savepoint implements client. SAVEPOINT is sent only when write runs its first statement, so a handler that runs no
// statement costs no round trip.
func (pgxClient) savepoint(ctx context.Context, tx pgx.Tx, write func(pgx.Tx) error) (err error) {
	t, ok := tx.(*outerTx)
	if !ok { // the application's own transaction, or a savepoint within a savepoint
		return pgx.BeginFunc(ctx, tx, write)
	}
	s := &savepointTx{handlerTx: handlerTx{t.Tx}, ctx: ctx, outer: t}
	returned := false // stays false if write panics
	defer func() {
		status := t.Conn().PgConn().TxStatus() // 'I' outside a transaction, 'E' in a failed one
		if status == 'I' && !t.committedEarly {
			err = errors.Join(err, errEndedByHandler, t.Rollback(context.WithoutCancel(ctx)))
			return // after the rollback t refuses every statement, so no message is completed
		}
		failed := status == 'E'
		if failed && returned && err == nil {
			err = errIgnoredFailure
		}
		if s.name != "" && (failed || err != nil || !returned) {
			if _, rollbackErr := t.Exec(context.WithoutCancel(ctx),
				"ROLLBACK TO SAVEPOINT "+s.name); rollbackErr != nil {
				err = errors.Join(err, fmt.Errorf("postgres: roll back to savepoint: %w", rollbackErr))
			}
		}
	}()
	err = write(s)
	returned = true
	return err
}

// savepointTx is the pgx.Tx that a handler gets in a shared transaction. It sets its savepoint on first use.
type savepointTx struct {
	handlerTx
	ctx   context.Context // ensureSet uses this context, not that of the handler's statement
	outer *outerTx
	name  string // name of the savepoint; "" until it is set
}

// takeSetupSQL returns the statements that set the savepoint, which the caller must send. Later calls return nil.
//
// The statements also release the previous handler's savepoint, which saves a round trip. The new savepoint gets a
// different name than the previous one, in case the statements never reach the server. ROLLBACK TO SAVEPOINT then
// fails, whereas with the same name it would undo the previous handler's work too.
func (s *savepointTx) takeSetupSQL() []string {
	if s.name != "" {
		return nil
	}
	last := s.outer.lastSavepoint
	s.name = "delivery_a"
	if last == s.name {
		s.name = "delivery_b"
	}
	s.outer.lastSavepoint = s.name
	if last == "" {
		return []string{"SAVEPOINT " + s.name}
	}
	return []string{"RELEASE SAVEPOINT " + last, "SAVEPOINT " + s.name}
}

// ensureSet sets the savepoint unless it is set already, without batching it with a statement of the handler.
func (s *savepointTx) ensureSet() error {
	for _, sql := range s.takeSetupSQL() {
		if _, err := s.Tx.Exec(s.ctx, sql); err != nil {
			return fmt.Errorf("postgres: set savepoint: %w", err)
		}
	}
	return nil
}

// Exec implements pgx.Tx. If the savepoint is not yet set and the connection has already prepared sql, Exec sends
// SAVEPOINT and sql in one batch. An unprepared statement is not batched: pgx would prepare it before the savepoint is
// set, and an error at that point would abort the whole transaction.
func (s *savepointTx) Exec(ctx context.Context, sql string, args ...any) (tag pgconn.CommandTag, err error) {
	known := knownStatements(s.Tx.Conn())
	if s.name != "" || !known[sql] || ctx.Err() != nil || !batchable(args) {
		if err := s.ensureSet(); err != nil {
			return tag, err
		}
		tag, err = s.Tx.Exec(ctx, sql, args...)
	} else {
		var batch pgx.Batch
		for _, setup := range s.takeSetupSQL() {
			batch.Queue(setup)
		}
		batch.Queue(sql, args...).Exec(func(t pgconn.CommandTag) error { tag = t; return nil })
		err = s.Tx.SendBatch(ctx, &batch).Close()
	}
	s.outer.committedEarly = s.outer.committedEarly || tag.String() == "COMMIT"
	if err != nil {
		delete(known, sql)
	} else if len(known) < maxKnownStatements {
		known[sql] = true
	}
	return tag, err
}

// batchable reports whether a statement with args can be sent in a batch: args must not be empty, and must
// not begin with a query option of pgx.
func batchable(args []any) bool {
	if len(args) == 0 {
		return false
	}
	switch args[0].(type) {
	case pgx.QueryExecMode, pgx.QueryResultFormats, pgx.QueryResultFormatsByOID:
		return false
	}
	return true
}

// maxKnownStatements limits the set of knownStatements. It is below the size of pgx's cache of prepared statements,
// which is 512 per connection by default.
const maxKnownStatements = 256

// knownStatements returns the set of statements that have succeeded on conn. Exec assumes that they are prepared.
func knownStatements(conn *pgx.Conn) map[string]bool {
	data := conn.PgConn().CustomData()
	known, ok := data["msgpath/delivery"].(map[string]bool)
	if !ok {
		known = make(map[string]bool)
		data["msgpath/delivery"] = known
	}
	return known
}

// Query implements pgx.Tx.
func (s *savepointTx) Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error) {
	if err := s.ensureSet(); err != nil {
		return nil, err
	}
	return s.Tx.Query(ctx, sql, args...)
}

// QueryRow implements pgx.Tx.
func (s *savepointTx) QueryRow(ctx context.Context, sql string, args ...any) pgx.Row {
	_ = s.ensureSet() // after an error, the query fails too
	return s.Tx.QueryRow(ctx, sql, args...)
}

// SendBatch implements pgx.Tx.
func (s *savepointTx) SendBatch(ctx context.Context, b *pgx.Batch) pgx.BatchResults {
	_ = s.ensureSet() // after an error, the batch fails too
	return s.Tx.SendBatch(ctx, b)
}

// CopyFrom implements pgx.Tx.
func (s *savepointTx) CopyFrom(
	ctx context.Context, table pgx.Identifier, columns []string, rows pgx.CopyFromSource,
) (int64, error) {
	if err := s.ensureSet(); err != nil {
		return 0, err
	}
	return s.Tx.CopyFrom(ctx, table, columns, rows)
}

// Prepare implements pgx.Tx.
func (s *savepointTx) Prepare(ctx context.Context, name, sql string) (*pgconn.StatementDescription, error) {
	if err := s.ensureSet(); err != nil {
		return nil, err
	}
	return s.Tx.Prepare(ctx, name, sql)
}

// LargeObjects implements pgx.Tx.
func (s *savepointTx) LargeObjects() pgx.LargeObjects {
	_ = s.ensureSet() // after an error, later statements fail too
	return s.Tx.LargeObjects()
}

// Conn implements pgx.Tx.
func (s *savepointTx) Conn() *pgx.Conn {
	_ = s.ensureSet() // after an error, later statements fail too
	return s.Tx.Conn()
}

// Begin implements pgx.Tx.
func (s *savepointTx) Begin(ctx context.Context) (pgx.Tx, error) {
	if err := s.ensureSet(); err != nil {
		return nil, err
	}
	return s.Tx.Begin(ctx)
}

// handlerTx is a transaction that the handler cannot commit or roll back.
type handlerTx struct{ pgx.Tx }

var errHandlerCannotEndTx = errors.New(
	"postgres: a handler must not commit or roll back its transaction: the worker does that")

// Commit returns an error, because the worker commits the handler's writes together with the message's completion.
func (handlerTx) Commit(context.Context) error { return errHandlerCannotEndTx }

// Rollback returns an error. To roll back, the handler returns an error itself.
func (handlerTx) Rollback(context.Context) error { return errHandlerCannotEndTx }
