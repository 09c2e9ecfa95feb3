package postgres

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// transaction is a pgx.Tx in which handlers write one after another.
type transaction struct {
	pgx.Tx
	savepoint string // of the last handler that has set one
	committed bool   // by a statement of a handler, too early: what follows is committed statement by statement
}

// savepoint sets the savepoint with the first statement of write, so
// that a handler without statements costs nothing.
func (pgxClient) savepoint(ctx context.Context, tx pgx.Tx, write func(pgx.Tx) error) (err error) {
	t, ok := tx.(*transaction)
	if !ok { // the application's own transaction, or a savepoint within a savepoint
		return pgx.BeginFunc(ctx, tx, write)
	}
	s := &savepoint{handlerTx: handlerTx{t.Tx}, ctx: ctx, outer: t}
	returned := false
	defer func() {
		status := t.Conn().PgConn().TxStatus()
		if status == 'I' && !t.committed {
			err = errors.Join(err, errEnded, t.Rollback(context.WithoutCancel(ctx)))
			return // now t refuses every statement, and nothing is completed
		}
		failed := status == 'E'
		if failed && returned && err == nil {
			err = errIgnored
		}
		if s.name != "" && (failed || err != nil || !returned) {
			if _, undo := t.Exec(context.WithoutCancel(ctx), "ROLLBACK TO SAVEPOINT "+s.name); undo != nil {
				err = errors.Join(err, fmt.Errorf("postgres: roll back to savepoint: %w", undo))
			}
		}
	}()
	err = write(s)
	returned = true
	return err
}

// savepoint is the transaction that a handler sees when it shares one.
type savepoint struct {
	handlerTx
	ctx   context.Context // for the savepoint, whatever context a handler gives its statements
	outer *transaction
	name  string // "": it is not set
}

// begin returns the statements that set the savepoint, if no statement has set it yet. The savepoint
// of the handler before is released only now, which saves a round trip. It has another name: if these
// statements never reach the server, a rollback must fail instead of undoing that handler's work too.
func (s *savepoint) begin() []string {
	if s.name != "" {
		return nil
	}
	last := s.outer.savepoint
	if s.name = "delivery_a"; last == s.name {
		s.name = "delivery_b"
	}
	s.outer.savepoint = s.name
	if last == "" {
		return []string{"SAVEPOINT " + s.name}
	}
	return []string{"RELEASE SAVEPOINT " + last, "SAVEPOINT " + s.name}
}

// ready sets the savepoint in a round trip of its own.
func (s *savepoint) ready() error {
	for _, sql := range s.begin() {
		if _, err := s.Tx.Exec(s.ctx, sql); err != nil {
			return fmt.Errorf("postgres: set savepoint: %w", err)
		}
	}
	return nil
}

// Exec implements pgx.Tx. A statement that the connection has prepared is sent together with the
// savepoint. Others are not, because an error while they are prepared would come first,
// and end the whole transaction.
func (s *savepoint) Exec(ctx context.Context, sql string, args ...any) (tag pgconn.CommandTag, err error) {
	known := knownTo(s.Tx.Conn())
	if s.name != "" || !known[sql] || ctx.Err() != nil || !batchable(args) {
		if err := s.ready(); err != nil {
			return tag, err
		}
		tag, err = s.Tx.Exec(ctx, sql, args...)
	} else {
		var batch pgx.Batch
		for _, begin := range s.begin() {
			batch.Queue(begin)
		}
		batch.Queue(sql, args...).Exec(func(t pgconn.CommandTag) error { tag = t; return nil })
		err = s.Tx.SendBatch(ctx, &batch).Close()
	}
	s.outer.committed = s.outer.committed || tag.String() == "COMMIT"
	if err != nil {
		delete(known, sql)
	} else if len(known) < maxKnown {
		known[sql] = true
	}
	return tag, err
}

// batchable reports whether args can be those of a statement in a batch: there are some, and they do
// not begin with an option.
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

// maxKnown is less than the number of statements that a connection keeps prepared.
const maxKnown = 256

// knownTo returns the statements that have worked on a connection.
func knownTo(conn *pgx.Conn) map[string]bool {
	data := conn.PgConn().CustomData()
	known, ok := data["msgpath/delivery"].(map[string]bool)
	if !ok {
		known = make(map[string]bool)
		data["msgpath/delivery"] = known
	}
	return known
}

// Query implements pgx.Tx.
func (s *savepoint) Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error) {
	if err := s.ready(); err != nil {
		return nil, err
	}
	return s.Tx.Query(ctx, sql, args...)
}

// QueryRow implements pgx.Tx.
func (s *savepoint) QueryRow(ctx context.Context, sql string, args ...any) pgx.Row {
	_ = s.ready() // the query fails too
	return s.Tx.QueryRow(ctx, sql, args...)
}

// SendBatch implements pgx.Tx.
func (s *savepoint) SendBatch(ctx context.Context, b *pgx.Batch) pgx.BatchResults {
	_ = s.ready() // the batch fails too
	return s.Tx.SendBatch(ctx, b)
}

// CopyFrom implements pgx.Tx.
func (s *savepoint) CopyFrom(ctx context.Context, table pgx.Identifier, columns []string, rows pgx.CopyFromSource) (int64, error) {
	if err := s.ready(); err != nil {
		return 0, err
	}
	return s.Tx.CopyFrom(ctx, table, columns, rows)
}

// Prepare implements pgx.Tx.
func (s *savepoint) Prepare(ctx context.Context, name, sql string) (*pgconn.StatementDescription, error) {
	if err := s.ready(); err != nil {
		return nil, err
	}
	return s.Tx.Prepare(ctx, name, sql)
}

// LargeObjects implements pgx.Tx.
func (s *savepoint) LargeObjects() pgx.LargeObjects {
	_ = s.ready() // later statements fail too
	return s.Tx.LargeObjects()
}

// Conn implements pgx.Tx.
func (s *savepoint) Conn() *pgx.Conn {
	_ = s.ready() // later statements fail too
	return s.Tx.Conn()
}

// Begin implements pgx.Tx.
func (s *savepoint) Begin(ctx context.Context) (pgx.Tx, error) {
	if err := s.ready(); err != nil {
		return nil, err
	}
	return s.Tx.Begin(ctx)
}

// handlerTx is a transaction that its user cannot end.
type handlerTx struct{ pgx.Tx }

var errNotYours = errors.New("postgres: a handler's transaction ends when the handler has returned")

// Commit returns an error: the message is completed in the same transaction.
func (handlerTx) Commit(context.Context) error { return errNotYours }

// Rollback returns an error: the handler returns one instead.
func (handlerTx) Rollback(context.Context) error { return errNotYours }
