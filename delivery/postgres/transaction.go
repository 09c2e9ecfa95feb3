package postgres

import (
	"context"
	"fmt"
	"math"
	"time"
)

// vacuumAfter is how many completed messages the database may keep as dead rows. A claim reads over those
// in the index: after 250,000 it takes four times as long, and autovacuum looks once a minute.
const vacuumAfter = 20_000

// maxIdle is how long the server waits for the next statement in a transaction of this package whose
// context has no deadline.
const maxIdle = time.Minute

// opening says how a transaction begins.
type opening struct {
	own bool   // READ COMMITTED instead of the application's isolation level
	sql string // statements without arguments that follow BEGIN, in its round trip if possible
}

// remaining returns the milliseconds until the deadline of ctx, as the server's timeouts accept them.
func remaining(ctx context.Context) int64 {
	deadline, ok := ctx.Deadline()
	if !ok {
		return math.MaxInt32
	}
	return min(max(time.Until(deadline).Milliseconds()+1, 1), math.MaxInt32)
}

// limitSQL returns an expression that lowers a timeout for the transaction, and never raises it.
func limitSQL(setting, milliseconds string) string {
	return fmt.Sprintf(`set_config('%[1]s', least(%[2]s,
		nullif(extract(epoch FROM current_setting('%[1]s')::interval) * 1000, 0))::bigint::text, TRUE)`, setting, milliseconds)
}

// sendLimitSQL returns an expression that bounds how long the server tries to send a result: no other timeout
// interrupts that. It keeps a configured value. Servers on other systems than Linux would log every attempt.
func sendLimitSQL(milliseconds string) string {
	return `CASE WHEN current_setting('tcp_user_timeout') = '0' AND version() LIKE '%linux%'
		THEN set_config('tcp_user_timeout', '` + milliseconds + `', TRUE) END`
}

// limits returns a statement after which the server ends the transaction of a client that has vanished,
// at most twice the time until the deadline of ctx later. idle applies if ctx has none.
func limits(ctx context.Context, idle time.Duration) string {
	if _, ok := ctx.Deadline(); ok {
		left := fmt.Sprint(remaining(ctx))
		return "SELECT " + limitSQL("idle_in_transaction_session_timeout", left) + ", " + limitSQL("statement_timeout", left) +
			", " + sendLimitSQL(left)
	}
	if idle == 0 {
		return ""
	}
	left := fmt.Sprint(idle.Milliseconds())
	return "SELECT " + limitSQL("idle_in_transaction_session_timeout", left) + ", " + sendLimitSQL(left)
}

// Transact implements delivery.Database. An error of the commit leaves open whether the
// transaction is committed.
func (d *store[Tx]) Transact(ctx context.Context, write func(Tx) error) error {
	return d.finish(ctx, d.transactSeated(ctx, func() opening { return opening{sql: limits(ctx, 0)} }, write))
}

// TransactOwn implements delivery.Bookkeeper.
func (d *store[Tx]) TransactOwn(ctx context.Context, write func(Tx) error) error {
	return d.finish(ctx, d.client.transact(ctx, opening{own: true, sql: limits(ctx, maxIdle)}, write))
}

// finish explains the error of a transaction, or vacuums if that is due.
func (d *store[Tx]) finish(ctx context.Context, err error) error {
	if err != nil {
		return fmt.Errorf("postgres: transaction: %w", explain(err))
	}
	if n := d.completed.Load(); n >= vacuumAfter && d.completed.CompareAndSwap(n, 0) {
		// Without the right to do so, or beside another vacuum, the server does nothing.
		_ = d.client.exec(ctx, d.qualify("VACUUM (SKIP_LOCKED, INDEX_CLEANUP TRUE, TRUNCATE FALSE) delivery_work"))
	}
	return nil
}

// TransactMessage implements delivery.Completer. The statement that locks the message also deletes its
// work, so only COMMIT follows the handler, and nothing that the handler has set can affect the queue.
func (d *store[Tx]) TransactMessage(ctx context.Context, token, id int64, write func(Tx) error) error {
	if err := d.locateAlone(ctx); err != nil {
		return fmt.Errorf("postgres: transaction: %w", explain(err))
	}
	take := func() opening {
		var limit int64
		if _, ok := ctx.Deadline(); ok {
			limit = remaining(ctx)
		}
		return opening{sql: fmt.Sprintf("SELECT %s(%d, %d, %d)", d.qualify("delivery_take"), token, id, limit)}
	}
	held := false
	err := d.transactSeated(ctx, take, func(tx Tx) error {
		held = true
		return d.client.handle(tx, write)
	})
	switch {
	case err == nil:
		d.completed.Add(1)
	case held || code(err) != leaseLost:
		return fmt.Errorf("postgres: transaction: %w", explain(err))
	}
	return nil
}

// Savepoint implements delivery.Database.
func (d *store[Tx]) Savepoint(ctx context.Context, tx Tx, write func(Tx) error) error {
	return explain(d.client.savepoint(ctx, tx, write))
}

// watch calls abort in a goroutine when ctx ends. stop prevents that, or else waits for abort and
// returns false.
func watch(ctx context.Context, abort func()) (stop func() bool) {
	aborted := make(chan struct{})
	prevent := context.AfterFunc(ctx, func() {
		defer close(aborted)
		abort()
	})
	return func() bool {
		if prevent() {
			return true
		}
		<-aborted
		return false
	}
}

// interrupted returns the error of a transaction that failed with err after its context had ended.
func interrupted(ctx context.Context, err error) error {
	if err == nil {
		return nil // the commit came first
	}
	return fmt.Errorf("%w: %w", ctx.Err(), err)
}
