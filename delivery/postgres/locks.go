package postgres

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/msgpath/msgpath/delivery/internal/handling"
)

// blocksOthersSQL asks whether a session waits for the transaction that holds the messages $2 of the claim $1.
//
// That transaction has locked or deleted the messages' rows, so their xmax is its id. The process id that its
// connection reports would be wrong behind a pooler.
//
// The answer is false while the server executes a statement of the transaction or makes it wait for a lock, because
// the others are then not stuck on its handler. The answer is also false if its last statement was less than $3 ago:
// handlers that queue for one row each hold it only briefly, however long they have waited.
const blocksOthersSQL = `SELECT EXISTS (SELECT FROM delivery_work w
	JOIN pg_catalog.pg_locks holder ON holder.transactionid = w.xmax AND holder.granted
	JOIN pg_catalog.pg_locks waiter ON NOT waiter.granted
	WHERE w.fence = $1::bigint AND w.id = ANY ($2::bigint[])
		AND holder.pid = ANY (pg_catalog.pg_blocking_pids(waiter.pid))
		AND NOT EXISTS (SELECT FROM pg_catalog.pg_stat_activity a
			WHERE a.pid = holder.pid AND (a.state = 'active' AND a.wait_event_type IS DISTINCT FROM 'Client'
				OR a.state_change > clock_timestamp() - $3::interval)))`

// blocksOthers reports whether others wait for a lock of t, and t has run no statement for the duration idle. It asks
// on a new connection, because the pool is full and the handler may be using the connection of t.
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
