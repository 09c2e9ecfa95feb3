package nodriver

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/msgpath/msgpath/delivery"
)

// In delivery_work, state is 0 for due, 1 for leased, 2 for waiting for another attempt, and 3 for dead.
const (
	queueSQL = `INSERT INTO delivery_queues (consumer, outgoing, since) VALUES (?, ?, ` + now + `)
		ON CONFLICT DO UPDATE SET since = since RETURNING id, since`

	// In statusSQL, each subquery on delivery_work begins with the condition of a partial index, so that SQLite can use
	// the index. Messages that were never attempted are counted from the indexes alone. A first attempt that is still
	// running does not count as a retry.
	statusSQL = `SELECT id, consumer, outgoing, since, due + later, retries + retrying, dead,
			ifnull(` + now + ` - (SELECT at FROM delivery_messages m WHERE m.id = oldest), 0)
		FROM (SELECT *,
			(SELECT count(*) FROM delivery_work WHERE state = 0 AND queue = q.id) AS due,
			(SELECT count(*) FROM delivery_work WHERE state IN (1, 2) AND queue = q.id) AS later,
			(SELECT min(id) FROM (
				SELECT min(id) AS id FROM delivery_work WHERE state = 0 AND queue = q.id
				UNION ALL
				SELECT min(id) FROM delivery_work WHERE state IN (1, 2) AND queue = q.id)) AS oldest,
			(SELECT count(*) FROM delivery_work WHERE state IN (1, 2) AND state = 1 AND queue = q.id AND attempts > 1) AS retrying,
			(SELECT count(*) FROM delivery_work WHERE attempts > 0 AND state <> 1 AND queue = q.id
				AND state < 3 AND attempts > (fence <> 0)) AS retries,
			(SELECT count(*) FROM delivery_work WHERE attempts > 0 AND state <> 1 AND queue = q.id AND state = 3) AS dead
			FROM delivery_queues q
		) ORDER BY consumer, outgoing`

	stuckSQL = `SELECT w.id, m.tenant, m.identity, r.fingerprint, m.topic, m.data, w.attempts, w.available_at
		FROM (
			SELECT id FROM delivery_work WHERE attempts > 0 AND state <> 1 AND queue = ?1 AND (state = 3) = ?2 AND id > ?3
			UNION ALL
			SELECT id FROM delivery_work WHERE state IN (1, 2) AND state = 1 AND queue = ?1 AND NOT ?2 AND id > ?3
			ORDER BY id LIMIT ?4
		) CROSS JOIN delivery_work w USING (id) CROSS JOIN delivery_messages m USING (id)
		CROSS JOIN delivery_receipts r ON r.queue = m.queue AND r.identity = ifnull(m.receipt, m.identity) AND r.tenant = m.tenant
		ORDER BY w.id`

	historySQL = `SELECT message, at, attempt, what, reason FROM delivery_history
		WHERE message IN (SELECT value FROM json_each(?)) ORDER BY rowid`

	requeueSQL = `UPDATE delivery_work SET state = 0, fence = 0, attempts = 0, available_at = ` + now + `
		WHERE queue = ? AND state = 3 AND id IN (SELECT value FROM json_each(?)) RETURNING id`

	uncompleteSQL = `DELETE FROM delivery_completed WHERE queue = ? AND id IN (SELECT value FROM json_each(?)) RETURNING id`

	replaySQL = `INSERT INTO delivery_work (id, queue, tenant, state, fence, attempts, available_at)
		SELECT id, queue, tenant, 0, 0, 0, ` + now + ` FROM delivery_messages WHERE id IN (SELECT value FROM json_each(?))`

	operatorEventSQL = `INSERT INTO delivery_history (message, at, attempt, what, reason)
		SELECT value, ` + now + `, 0, ?, ? FROM json_each(?)`

	retrySQL = `UPDATE delivery_work SET state = 0, available_at = ` + now + `
		WHERE queue = ? AND state = 2 AND id IN (SELECT value FROM json_each(?)) RETURNING id`

	discardSQL = `DELETE FROM delivery_work WHERE queue = ? AND state = 3 AND id IN (SELECT value FROM json_each(?)) RETURNING id`

	// countCompletedSQL counts messages by their receipts that are not reserved. A message that a later copy has
	// adopted (see delivery.Entry.ChosenKey) has two of those: its own and the copy's. It also has a marker row,
	// recognisable by an identity of 8 bytes. Subtracting the markers makes each message count once.
	countCompletedSQL = `SELECT count(*) FILTER (WHERE NOT reserved) - count(*) FILTER (WHERE length(identity) = 8),
		(SELECT count(*) FROM delivery_completed WHERE queue = ?1) FROM delivery_receipts r
		WHERE queue = ?1 AND NOT EXISTS (SELECT 1 FROM delivery_work w WHERE w.id = r.id)`

	forceCompleteSQL = `DELETE FROM delivery_work WHERE queue = ? AND id IN (SELECT value FROM json_each(?)) RETURNING id`

	recordCompletedIDsSQL = `INSERT INTO delivery_completed (queue, id, at) SELECT ?, value, ` + now + ` FROM json_each(?)`

	missingSQL = `SELECT key FROM json_each(?2) WHERE NOT EXISTS (
		SELECT 1 FROM delivery_receipts WHERE queue = ?1 AND identity = unhex(value))`

	// timestampCompletionsSQL sets the completion time of messages that have none, because an earlier release completed
	// them. It uses the current time, since they may have been completed a moment ago.
	timestampCompletionsSQL = `UPDATE delivery_completed SET at = ` + now + ` WHERE queue = ?1 AND id IN (
		SELECT id FROM delivery_completed WHERE queue = ?1 AND at = 0 LIMIT ?2) RETURNING id`

	deleteOldCompletionsSQL = `DELETE FROM delivery_completed WHERE queue = ?1 AND id IN (
		SELECT id FROM delivery_completed WHERE queue = ?1 AND at BETWEEN 1 AND ` + now + ` - ?3 ORDER BY at LIMIT ?2) RETURNING id`

	purgeSQL = `DELETE FROM delivery_messages WHERE id IN (SELECT value FROM json_each(?))`

	purgeHistorySQL = `DELETE FROM delivery_history WHERE message IN (SELECT value FROM json_each(?))`
)

// maxTimestampsPerPurge limits the rows that timestampCompletionsSQL updates, and so how long it holds the write lock.
const maxTimestampsPerPurge = 5000

// Queue implements delivery.Operator.
func (d *Database) Queue(ctx context.Context, consumer string, outgoing bool) (delivery.Queue, error) {
	q := delivery.Queue{Consumer: consumer, Outgoing: outgoing}
	var since int64
	if err := d.transact(ctx, func(tx *sql.Tx) error {
		return tx.QueryRowContext(ctx, queueSQL, consumer, outgoing).Scan(&q.ID, &since)
	}); err != nil {
		return delivery.Queue{}, fmt.Errorf("sqlite: queue: %w", err)
	}
	q.Since = time.UnixMilli(since)
	return q, nil
}

// Status implements delivery.Operator.
func (d *Database) Status(ctx context.Context) ([]delivery.Status, error) {
	var all []delivery.Status
	var s delivery.Status
	var since, oldestAgeMillis int64
	rows, err := d.db.QueryContext(ctx, statusSQL)
	if err == nil {
		err = scanRows(rows, []any{
			&s.ID, &s.Consumer, &s.Outgoing, &since, &s.Pending, &s.Retries, &s.Dead, &oldestAgeMillis,
		}, func() {
			s.Since = time.UnixMilli(since)
			s.Oldest = time.Duration(oldestAgeMillis) * time.Millisecond
			all = append(all, s)
		})
	}
	if err != nil {
		return nil, fmt.Errorf("sqlite: status: %w", err)
	}
	return all, nil
}

// Stuck implements delivery.Operator.
func (d *Database) Stuck(ctx context.Context, queue int64, dead bool, after int64, limit int) ([]delivery.Stuck, error) {
	tx, err := d.db.BeginTx(ctx, &sql.TxOptions{ReadOnly: true}) // read messages and history from one snapshot
	if err != nil {
		return nil, fmt.Errorf("sqlite: stuck: %w", err)
	}
	defer func() { _ = tx.Rollback() }()
	var all []delivery.Stuck
	var ids []int64
	var s delivery.Stuck
	var tenant, identity, fingerprint, topic sql.RawBytes
	var at int64
	if err := d.queryRows(ctx, tx, stuckSQL, []any{queue, dead, after, limit},
		[]any{&s.ID, &tenant, &identity, &fingerprint, &topic, &s.Data, &s.Attempts, &at}, func() {
			s.Tenant, s.Topic = string(tenant), string(topic)
			copy(s.Identity[:], identity)
			copy(s.Fingerprint[:], fingerprint)
			if !dead {
				s.Due = time.UnixMilli(at)
			}
			all = append(all, s)
			ids = append(ids, s.ID)
			s.Data = nil
		}); err != nil {
		return nil, fmt.Errorf("sqlite: stuck: %w", err)
	}
	if len(all) == 0 {
		return all, nil
	}
	var id int64
	var e delivery.Event
	if err := d.queryRows(ctx, tx, historySQL, []any{jsonArray(ids)},
		[]any{&id, &at, &e.Attempt, &e.What, &e.Reason}, func() {
			e.At = time.UnixMilli(at)
			i, _ := slices.BinarySearch(ids, id)
			all[i].History = append(all[i].History, e)
		}); err != nil {
		return nil, fmt.Errorf("sqlite: stuck: history: %w", err)
	}
	return all, nil
}

// step is one statement for changeMessages.
type step struct {
	sql  string
	args []any
}

// changeMessages runs first and then others, in one transaction. first must return the ids of the affected messages,
// which each of the others gets as an additional last argument. changeMessages returns the number of ids.
func (d *Database) changeMessages(ctx context.Context, operation string, first step, others ...step) (int, error) {
	var ids []int64
	err := d.transact(ctx, func(tx *sql.Tx) error {
		var id int64
		err := d.queryRows(ctx, tx, first.sql, first.args, []any{&id}, func() { ids = append(ids, id) })
		for _, s := range others {
			if err == nil && len(ids) > 0 {
				_, err = d.exec(ctx, tx, s.sql, append(s.args, jsonArray(ids))...)
			}
		}
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("sqlite: %s: %w", operation, err)
	}
	return len(ids), nil
}

// Requeue implements delivery.Operator.
func (d *Database) Requeue(ctx context.Context, queue int64, ids []int64, reason string) (int, error) {
	return d.changeMessages(ctx, "requeue", step{requeueSQL, []any{queue, jsonArray(ids)}},
		step{operatorEventSQL, []any{"requeued", reason}})
}

// Replay implements delivery.Operator.
func (d *Database) Replay(ctx context.Context, queue int64, ids []int64, reason string) (int, error) {
	return d.changeMessages(ctx, "replay", step{uncompleteSQL, []any{queue, jsonArray(ids)}},
		step{replaySQL, nil}, step{operatorEventSQL, []any{"replayed", reason}})
}

// Retry makes messages that wait for their next attempt due at once, and returns how many of ids were waiting.
func (d *Database) Retry(ctx context.Context, queue int64, ids []int64, reason string) (int, error) {
	return d.changeMessages(ctx, "retry", step{retrySQL, []any{queue, jsonArray(ids)}},
		step{operatorEventSQL, []any{"retried", reason}})
}

// Discard completes dead messages without running their handlers, and returns how many of ids were dead. Their
// receipts stay.
func (d *Database) Discard(ctx context.Context, queue int64, ids []int64, reason string) (int, error) {
	return d.changeMessages(ctx, "discard", step{discardSQL, []any{queue, jsonArray(ids)}},
		step{recordCompletedIDsSQL, []any{queue}}, step{operatorEventSQL, []any{"discarded", reason}})
}

// Completed counts the completed messages of a queue, and those of them that still have their payload. It
// reads all receipts of the queue.
func (d *Database) Completed(ctx context.Context, queue int64) (all, kept int64, err error) {
	if err := d.db.QueryRowContext(ctx, countCompletedSQL, queue).Scan(&all, &kept); err != nil {
		return 0, 0, fmt.Errorf("sqlite: count completed: %w", err)
	}
	return all, kept, nil
}

// Complete implements delivery.Operator.
func (d *Database) Complete(ctx context.Context, queue int64, ids []int64) (int, error) {
	return d.changeMessages(ctx, "complete", step{forceCompleteSQL, []any{queue, jsonArray(ids)}},
		step{recordCompletedIDsSQL, []any{queue}})
}

// Purge implements delivery.Operator.
func (d *Database) Purge(ctx context.Context, queue int64, age time.Duration, limit int) (int, error) {
	if _, err := d.changeMessages(ctx, "purge",
		step{timestampCompletionsSQL, []any{queue, maxTimestampsPerPurge}}); err != nil {
		return 0, err
	}
	return d.changeMessages(ctx, "purge", step{deleteOldCompletionsSQL, []any{queue, limit, milliseconds(age)}},
		step{purgeSQL, nil}, step{purgeHistorySQL, nil})
}

// Missing implements delivery.Operator.
func (d *Database) Missing(ctx context.Context, queue int64, identities []delivery.Identity) ([]int, error) {
	texts := make([]string, len(identities))
	for i, identity := range identities {
		texts[i] = identity.String()
	}
	list, err := json.Marshal(texts)
	if err != nil {
		return nil, fmt.Errorf("sqlite: missing: %w", err)
	}
	var missing []int
	var i int
	rows, err := d.db.QueryContext(ctx, missingSQL, queue, string(list))
	if err == nil {
		err = scanRows(rows, []any{&i}, func() { missing = append(missing, i) })
	}
	if err != nil {
		return nil, fmt.Errorf("sqlite: missing: %w", err)
	}
	return missing, nil
}
