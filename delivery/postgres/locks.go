package postgres

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/msgpath/msgpath/delivery/internal/handling"
)

// blocksSQL asks whether a session waits for the transaction that holds some messages of a claim.
//
// That transaction has locked or deleted their rows, so xmax is its id. The process id that its connection
// reports would be wrong behind a pooler. While the server works on a statement of the transaction, or makes it wait
// for a lock, its handler is not what the others are stuck on. Nor is it if its last statement was less than $3 ago:
// handlers that queue for one row each hold it only briefly, however long they have waited.
const blocksSQL = `SELECT EXISTS (SELECT FROM delivery_work w
	JOIN pg_catalog.pg_locks holder ON holder.transactionid = w.xmax AND holder.granted
	JOIN pg_catalog.pg_locks waiter ON NOT waiter.granted
	WHERE w.fence = $1::bigint AND w.id = ANY ($2::bigint[])
		AND holder.pid = ANY (pg_catalog.pg_blocking_pids(waiter.pid))
		AND NOT EXISTS (SELECT FROM pg_catalog.pg_stat_activity a
			WHERE a.pid = holder.pid AND (a.state = 'active' AND a.wait_event_type IS DISTINCT FROM 'Client'
				OR a.state_change > clock_timestamp() - $3::interval)))`

// blocks reports whether others wait for a lock of t, which has been idle for a time. It asks on a connection of its
// own, because the pool is full and the handler may be using that of t.
func (d *store[Tx]) blocks(ctx context.Context, t handling.Transaction, idle time.Duration) (blocks bool, err error) {
	conn, disconnect, err := d.client.connectOutside(ctx)
	if err != nil {
		return false, fmt.Errorf("connect to ask for locks: %w", err)
	}
	defer disconnect()
	// This mode prepares nothing, and so works through every pooler.
	row := conn.QueryRow(ctx, d.qualify(blocksSQL), pgx.QueryExecModeExec, t.Token, t.Messages, interval(idle))
	if err := row.Scan(&blocks); err != nil {
		return false, fmt.Errorf("ask for locks: %w", err)
	}
	return blocks, nil
}
