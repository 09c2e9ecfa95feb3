package postgres

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/msgpath/msgpath/delivery/internal/handling"
)

// blocksOthersSQL asks whether any session waits for a lock of a handler's transaction. $1 is the token of the claim
// that has leased the handler's messages, and $2 has their ids.
//
// The transaction has locked or deleted the messages' rows, so the query finds its id in their xmax. The process id
// that the handler's connection reports cannot be used, because it is wrong behind a pooler.
//
// The answer is false while the server works on a statement of the transaction or makes it wait for a lock, because the
// others are then not waiting for the handler's Go code. A statement that waits for the client, as when the handler has
// not read its rows, does not count as work. The answer is also false if the last statement was less than $3 ago. That
// spares a handler which has waited long for a contended row, and will hold it only briefly.
const blocksOthersSQL = `SELECT EXISTS (SELECT FROM delivery_work w
	JOIN pg_catalog.pg_locks holder ON holder.transactionid = w.xmax AND holder.granted
	JOIN pg_catalog.pg_locks waiter ON NOT waiter.granted
	WHERE w.fence = $1::bigint AND w.id = ANY ($2::bigint[])
		AND holder.pid = ANY (pg_catalog.pg_blocking_pids(waiter.pid))
		AND NOT EXISTS (SELECT FROM pg_catalog.pg_stat_activity a
			WHERE a.pid = holder.pid AND (a.state = 'active' AND a.wait_event_type IS DISTINCT FROM 'Client'
				OR a.state_change > clock_timestamp() - $3::interval)))`

// blocksOthers reports whether other sessions wait for a lock of t, and t has run no statement for the duration idle.
// It asks on a new connection, because the pool is full and the handler may be using the connection of t.
func (d *store[Tx]) blocksOthers(
	ctx context.Context, t handling.Transaction, idle time.Duration,
) (blocks bool, err error) {
	conn, disconnect, err := d.client.connectOutside(ctx)
	if err != nil {
		return false, fmt.Errorf("connect to ask for locks: %w", err)
	}
	defer disconnect()
	// QueryExecModeExec prepares nothing, and so works through every pooler.
	row := conn.QueryRow(ctx, d.qualify(blocksOthersSQL), pgx.QueryExecModeExec,
		t.Token, t.Messages, formatInterval(idle))
	if err := row.Scan(&blocks); err != nil {
		return false, fmt.Errorf("ask for locks: %w", err)
	}
	return blocks, nil
}
