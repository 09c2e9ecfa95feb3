package nodriver

import (
	"context"
	"database/sql"
	"time"

	"github.com/msgpath/msgpath/delivery"
)

const (
	// Of a message without work, the state is that of completed ones.
	findSQL = `SELECT r.id, r.at, r.fingerprint, CASE w.state WHEN 3 THEN 2 ELSE w.state IS NULL END
		FROM delivery_receipts r LEFT JOIN delivery_work w ON w.id = r.id
		WHERE r.queue = ? AND r.identity = ? AND r.tenant = ? AND (? OR NOT r.reserved)`

	reserveSQL = `INSERT INTO delivery_receipts (queue, identity, tenant, fingerprint, id, at, reserved)
		VALUES (?, ?, x'', ?, ?, ?, TRUE) ON CONFLICT DO NOTHING`

	unreserveSQL = `DELETE FROM delivery_receipts WHERE queue = ? AND identity = ? AND tenant = x'' AND reserved`

	keyedMessageSQL = `INSERT INTO delivery_messages (id, queue, at, tenant, identity, topic, data, receipt) VALUES (?, ?, ?, ?, ?, ?, ?, ?)`
)

// find returns the receipt of the first copy of e, or one with ID 0.
func (d *Database) find(ctx context.Context, tx *sql.Tx, queue int64, e *delivery.Entry) (delivery.Receipt, error) {
	look := func(identity delivery.Identity, tenant string) (r delivery.Receipt, fingerprint [32]byte, err error) {
		var at int64
		var stored sql.RawBytes
		err = d.each(ctx, tx, findSQL, []any{queue, identity[:], []byte(tenant), e.Key == delivery.Identity{}},
			[]any{&r.ID, &at, &stored, &r.State}, func() { copy(fingerprint[:], stored) })
		r.At, r.Answer = time.UnixMilli(at), delivery.Duplicate
		return r, fingerprint, err
	}
	own, fingerprint, err := look(e.Identity, e.Tenant)
	if err != nil || own.ID != 0 && fingerprint == e.Fingerprint {
		return own, err
	}
	for _, a := range e.Aliases {
		r, fingerprint, err := look(a.Identity, a.Tenant)
		if err != nil || r.ID != 0 && (a.Fingerprint == fingerprint || a.Fingerprint == [32]byte{}) {
			return r, err
		}
	}
	own.Answer = delivery.Conflict
	return own, nil
}

// makeRoom returns the receipt of the first copy of e. If there is none, it brings the reserved receipt
// into line with e being stored under id.
func (d *Database) makeRoom(ctx context.Context, tx *sql.Tx, queue int64, e *delivery.Entry, id, at int64) (delivery.Receipt, error) {
	r, err := d.find(ctx, tx, queue, e)
	switch {
	case err != nil || r.ID != 0:
	case e.Reserve && e.Tenant != "":
		_, err = d.exec(ctx, tx, reserveSQL, queue, e.Identity[:], e.Fingerprint[:], id, at)
	case e.Tenant == "" && e.Key != delivery.Identity{}:
		_, err = d.exec(ctx, tx, unreserveSQL, queue, e.Identity[:])
	}
	return r, err
}
