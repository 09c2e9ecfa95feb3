package nodriver

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"math"
	"time"

	"github.com/msgpath/msgpath/delivery"
)

// now is the database's clock.
const now = "CAST(unixepoch('subsec') * 1000 AS INTEGER)"

const (
	// Takes the write lock and changes nothing.
	lockSQL = `DELETE FROM delivery_ids WHERE FALSE`

	idsSQL = `UPDATE delivery_ids SET last = last + ? RETURNING last, ` + now

	receiptSQL = `INSERT INTO delivery_receipts (queue, identity, tenant, fingerprint, id, at)
		VALUES (?, ?, ?, ?, ?, ?) ON CONFLICT DO NOTHING`

	messageSQL = `INSERT INTO delivery_messages (id, queue, at, tenant, identity, topic, data) VALUES (?, ?, ?, ?, ?, ?, ?)`

	workSQL = `INSERT INTO delivery_work (id, queue, tenant, state, fence, attempts, available_at)
		SELECT id, queue, tenant, 0, 0, 0, at FROM delivery_messages WHERE id > ?`

	// Messages whose lease or backoff is over are due.
	dueSQL = `UPDATE delivery_work SET state = 0 WHERE state IN (1, 2) AND queue = ? AND available_at <= ` + now

	// Each row leads to the next message of its tenant, and in the first round to the next tenant too.
	// SQLite takes the rows out in their order, so that no more than those returned are looked at. The
	// plus sign in +t.id lets it use the index.
	claimSQL = `WITH RECURSIVE turn (round, wrapped, tenant, available_at, id) AS (
			SELECT * FROM (SELECT 0, FALSE, tenant, available_at, id FROM delivery_work
				WHERE state = 0 AND queue = ?1 AND tenant > ?2 ORDER BY tenant, available_at, id LIMIT 1)
		UNION ALL
			SELECT * FROM (SELECT 0, TRUE, tenant, available_at, id FROM delivery_work
				WHERE state = 0 AND queue = ?1 AND tenant <= ?2 ORDER BY tenant, available_at, id LIMIT 1)
		UNION ALL
			SELECT 0, t.wrapped, w.tenant, w.available_at, w.id FROM turn t CROSS JOIN delivery_work w ON w.id = (
				SELECT id FROM delivery_work WHERE state = 0 AND queue = ?1 AND tenant > t.tenant
				ORDER BY tenant, available_at, id LIMIT 1)
			WHERE t.round = 0 AND (NOT t.wrapped OR w.tenant <= ?2)
		UNION ALL
			SELECT t.round + 1, t.wrapped, w.tenant, w.available_at, w.id FROM turn t CROSS JOIN delivery_work w ON w.id = (
				SELECT id FROM delivery_work WHERE state = 0 AND queue = ?1 AND tenant = t.tenant
				AND (available_at, id) > (t.available_at, +t.id) ORDER BY available_at, id LIMIT 1)
		ORDER BY 1, 2, 3 LIMIT ?3
	)
	SELECT w.id, w.tenant, m.identity, m.topic, m.data, m.chosen_key, w.attempts + 1, w.fence
	FROM turn t CROSS JOIN delivery_work w USING (id) CROSS JOIN delivery_messages m USING (id)`

	expiredSQL = `INSERT INTO delivery_history (message, at, attempt, what, reason)
		SELECT id, ` + now + `, attempts, 'lease expired', '' FROM delivery_work
		WHERE fence > 0 AND id IN (SELECT value FROM json_each(?))`

	leaseSQL = `UPDATE delivery_work SET state = 1, fence = ?, attempts = attempts + 1, available_at = ` + now + ` + ?
		WHERE id IN (SELECT value FROM json_each(?))`

	holdSQL = `SELECT id FROM delivery_work WHERE fence = ? AND id IN (SELECT value FROM json_each(?))`

	completedSQL = `INSERT INTO delivery_completed (queue, id, at)
		SELECT queue, id, ` + now + ` FROM delivery_work WHERE fence = ? AND id IN (SELECT value FROM json_each(?))`

	doneSQL = `DELETE FROM delivery_work WHERE fence = ? AND id IN (SELECT value FROM json_each(?))`

	eventSQL = `INSERT INTO delivery_history (message, at, attempt, what, reason)
		SELECT id, ` + now + `, attempts, ?, ? FROM delivery_work WHERE fence = ? AND id = ?`

	// Events of operators have the attempt 0.
	noteSQL = eventSQL + ` AND NOT EXISTS (SELECT 1 FROM delivery_history WHERE message = ?4 AND what = ?1
		AND rowid > (SELECT ifnull(max(rowid), 0) FROM delivery_history WHERE message = ?4 AND attempt = 0))`

	settleSQL = `UPDATE delivery_work SET state = ?, fence = ?, attempts = attempts - ?, available_at = ` + now + ` + ?
		WHERE fence = ? AND id = ?`

	// The first condition of each part lets it use an index.
	renewSQL = `UPDATE delivery_work SET state = 1, available_at = ` + now + ` + ?1 WHERE id IN (
		SELECT id FROM delivery_work WHERE state IN (1, 2) AND state = 1 AND fence = ?2
		UNION ALL
		SELECT id FROM delivery_work WHERE state = 0 AND fence > 0 AND fence = ?2)`
)

// frequent are the statements of each batch.
var frequent = []string{
	lockSQL, idsSQL, receiptSQL, messageSQL, workSQL, findSQL, reserveSQL, unreserveSQL, keyedMessageSQL,
	dueSQL, claimSQL, leaseSQL, holdSQL, completedSQL, doneSQL,
}

// Put implements delivery.Database. Its first statement takes the write lock, and ctx cannot
// interrupt the others, because SQLite would roll back the whole transaction.
func (d *Database) Put(ctx context.Context, tx *sql.Tx, queue int64, entries []delivery.Entry) ([]delivery.Receipt, error) {
	if len(entries) == 0 {
		return nil, nil
	}
	var last, at int64
	if err := d.each(ctx, tx, idsSQL, []any{len(entries)}, []any{&last, &at}, func() {}); err != nil {
		return nil, fmt.Errorf("sqlite: put: %w", err)
	}
	ctx = context.WithoutCancel(ctx)
	putReceipt, err := d.statement(ctx, tx, receiptSQL)
	if err != nil {
		return nil, fmt.Errorf("sqlite: put: %w", err)
	}
	putMessage, err := d.statement(ctx, tx, messageSQL)
	if err != nil {
		return nil, fmt.Errorf("sqlite: put: %w", err)
	}
	first := last - int64(len(entries))
	receipts, accepted := make([]delivery.Receipt, len(entries)), 0
	for i := range entries {
		e, id := &entries[i], first+int64(i)+1
		tenant, topic, data := []byte(e.Tenant), []byte(e.Topic), e.Data
		if data == nil {
			data = []byte{} // nil is NULL
		}
		var r delivery.Receipt
		if !e.Plain() {
			r, err = d.makeRoom(ctx, tx, queue, e, id, at)
		}
		inserted := 0
		if err == nil && r.ID == 0 {
			if inserted, err = exec(ctx, putReceipt, queue, e.Identity[:], tenant, e.Fingerprint[:], id, at); err == nil && inserted == 0 {
				r, _, err = d.find(ctx, tx, queue, e)
			}
		}
		if inserted > 0 {
			accepted++
			r = delivery.Receipt{ID: id, At: time.UnixMilli(at)}
			if e.Plain() {
				_, err = exec(ctx, putMessage, id, queue, at, tenant, e.Identity[:], topic, data)
			} else {
				key := cmp.Or(e.Key, e.Identity)
				_, err = d.exec(ctx, tx, keyedMessageSQL, id, queue, at, tenant, key[:], topic, data, e.Identity[:], []byte(e.ChosenKey))
			}
		}
		if err != nil {
			return nil, fmt.Errorf("sqlite: put: %w", err)
		}
		if r.ID > first {
			r.State = delivery.StatePending // its work follows below
		}
		receipts[i] = r
	}
	if accepted > 0 {
		if _, err := d.exec(ctx, tx, workSQL, first); err != nil {
			return nil, fmt.Errorf("sqlite: put: %w", err)
		}
	}
	return receipts, nil
}

// Accept implements delivery.Database.
func (d *Database) Accept(ctx context.Context, queue int64, take func() []delivery.Entry) (receipts []delivery.Receipt, err error) {
	if err := d.transactAs(ctx, awaited, func(tx *sql.Tx) error {
		receipts, err = d.Put(ctx, tx, queue, take())
		return err
	}); err != nil {
		return nil, fmt.Errorf("sqlite: accept: %w", err)
	}
	return receipts, nil
}

// Writers implements delivery.Database.
func (d *Database) Writers() int { return 1 }

// Claim implements delivery.Database.
func (d *Database) Claim(ctx context.Context, tx *sql.Tx, queue int64, c delivery.Claim) ([]delivery.Claimed, error) {
	ctx = context.WithoutCancel(ctx)
	if _, err := d.exec(ctx, tx, dueSQL, queue); err != nil {
		return nil, fmt.Errorf("sqlite: claim: %w", err)
	}
	var claimed []delivery.Claimed
	var ids []int64
	var m delivery.Claimed
	var tenant, identity, topic, key sql.RawBytes
	var fence int64
	expired := false
	if err := d.each(ctx, tx, claimSQL, []any{queue, []byte(c.After), c.Limit},
		[]any{&m.ID, &tenant, &identity, &topic, &m.Data, &key, &m.Attempt, &fence}, func() {
			m.Tenant, m.Topic, m.ChosenKey, m.Abandoned = string(tenant), string(topic), string(key), fence != 0
			copy(m.Identity[:], identity)
			expired = expired || fence > 0
			claimed, ids = append(claimed, m), append(ids, m.ID)
			m.Data = nil
		}); err != nil {
		return nil, fmt.Errorf("sqlite: claim: %w", err)
	}
	if len(ids) == 0 {
		return nil, nil
	}
	list := jsonOf(ids)
	if expired {
		if _, err := d.exec(ctx, tx, expiredSQL, list); err != nil {
			return nil, fmt.Errorf("sqlite: claim: %w", err)
		}
	}
	if _, err := d.exec(ctx, tx, leaseSQL, c.Token, milliseconds(c.Lease), list); err != nil {
		return nil, fmt.Errorf("sqlite: claim: %w", err)
	}
	return claimed, nil
}

// Hold implements delivery.Database. The transaction has the write lock, so nobody else can claim.
func (d *Database) Hold(ctx context.Context, tx *sql.Tx, token int64, ids []int64) ([]int64, error) {
	var held []int64
	var id int64
	if err := d.each(context.WithoutCancel(ctx), tx, holdSQL, []any{token, jsonOf(ids)}, []any{&id}, func() { held = append(held, id) }); err != nil {
		return nil, fmt.Errorf("sqlite: hold: %w", err)
	}
	return held, nil
}

// Settle implements delivery.Database.
func (d *Database) Settle(ctx context.Context, tx *sql.Tx, token int64, outcomes []delivery.Outcome) error {
	ctx = context.WithoutCancel(ctx)
	var done []int64
	for _, o := range outcomes {
		if o.Action == delivery.Done {
			done = append(done, o.ID)
		} else if err := d.settle(ctx, tx, token, o); err != nil {
			return fmt.Errorf("sqlite: settle: %w", err)
		}
	}
	if len(done) == 0 {
		return nil
	}
	if _, err := d.complete(ctx, tx, token, done); err != nil {
		return fmt.Errorf("sqlite: settle: %w", err)
	}
	return nil
}

// complete removes the work of those of ids that belong to the claim called token, and returns how many do.
func (d *Database) complete(ctx context.Context, tx *sql.Tx, token int64, ids []int64) (int, error) {
	list := jsonOf(ids)
	if _, err := d.exec(ctx, tx, completedSQL, token, list); err != nil {
		return 0, err
	}
	return d.exec(ctx, tx, doneSQL, token, list)
}

// settle ends the lease of a message that is not completed.
func (d *Database) settle(ctx context.Context, tx *sql.Tx, token int64, o delivery.Outcome) error {
	state, fence, attempts := 2, 0, 0
	what, event := "failed", eventSQL
	switch {
	case o.Action == delivery.Bury:
		state, what = 3, "dead"
	case o.Action == delivery.Release:
		attempts, what, event = 1, o.Note, noteSQL
		if o.Abandoned {
			fence = -1
		}
	}
	if what != "" {
		if _, err := d.exec(ctx, tx, event, what, o.Reason, token, o.ID); err != nil {
			return err
		}
	}
	_, err := d.exec(ctx, tx, settleSQL, state, fence, attempts, milliseconds(o.After), token, o.ID)
	return err
}

// Renew implements delivery.Database. It waits while another transaction is at work.
func (d *Database) Renew(ctx context.Context, token int64, lease time.Duration) error {
	if err := d.transact(ctx, func(tx *sql.Tx) error {
		_, err := d.exec(ctx, tx, renewSQL, milliseconds(lease), token)
		return err
	}); err != nil {
		return fmt.Errorf("sqlite: renew: %w", err)
	}
	return nil
}

// milliseconds rounds up.
func milliseconds(d time.Duration) int64 {
	return int64(math.Ceil(float64(d) / float64(time.Millisecond)))
}

// jsonOf returns ids for json_each.
func jsonOf(ids []int64) string {
	text, _ := json.Marshal(ids) // integers have no error
	return string(text)
}
