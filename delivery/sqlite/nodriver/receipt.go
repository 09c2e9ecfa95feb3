package nodriver

import (
	"context"
	"database/sql"
	"time"

	"github.com/msgpath/msgpath/delivery"
)

const (
	// Of a message without work, the state is that of completed ones.
	findSQL = `SELECT r.id + r.chosen_by, r.at, r.fingerprint, r.reserved, r.chosen_by <> 0, CASE w.state WHEN 3 THEN 2 ELSE w.state IS NULL END
		FROM delivery_receipts r LEFT JOIN delivery_work w ON w.id = r.id + r.chosen_by
		WHERE r.queue = ? AND r.identity = ? AND r.tenant = ?`

	reserveSQL = `INSERT INTO delivery_receipts (queue, identity, tenant, fingerprint, id, chosen_by, at, reserved)
		VALUES (?1, ?2, ?3, ?4, iif(?7, 0, ?5), iif(?7, ?5, 0), ?6, TRUE) ON CONFLICT DO NOTHING`

	unreserveSQL = `DELETE FROM delivery_receipts WHERE queue = ? AND identity = ? AND tenant = x'' AND reserved`

	keyedMessageSQL = `INSERT INTO delivery_messages (id, queue, at, tenant, identity, topic, data, receipt, chosen_key)
		VALUES (?, ?, ?, ?, ?, ?, ?, nullif(?, ?5), nullif(?, x''))`
)

// stored is a row of the receipts. Its ID is 0 if there is none.
type stored struct {
	delivery.Receipt
	fingerprint [32]byte
	reserved    bool
	chosen      bool // reserved by an entry with a ChosenKey
}

func (d *Database) look(ctx context.Context, tx *sql.Tx, queue int64, identity delivery.Identity, tenant string) (r stored, err error) {
	var at int64
	var fingerprint sql.RawBytes
	err = d.each(ctx, tx, findSQL, []any{queue, identity[:], []byte(tenant)},
		[]any{&r.ID, &at, &fingerprint, &r.reserved, &r.chosen, &r.State}, func() { copy(r.fingerprint[:], fingerprint) })
	r.At, r.Answer = time.UnixMilli(at), delivery.Duplicate
	return r, err
}

// find returns the receipt of the first copy of e, or one with ID 0.
func (d *Database) find(ctx context.Context, tx *sql.Tx, queue int64, e *delivery.Entry) (delivery.Receipt, error) {
	counts := func(r stored) bool { return r.ID != 0 && (!r.reserved || e.Key == delivery.Identity{}) }
	own, err := d.look(ctx, tx, queue, e.Identity, e.Tenant)
	if !counts(own) {
		own.ID = 0
	}
	if err != nil || own.ID != 0 && own.fingerprint == e.Fingerprint {
		return own.Receipt, err
	}
	for _, a := range e.Aliases {
		r, err := d.look(ctx, tx, queue, a.Identity, a.Tenant)
		if err != nil || counts(r) && !r.chosen && (a.Fingerprint == r.fingerprint || a.Fingerprint == [32]byte{}) {
			return r.Receipt, err
		}
	}
	if a := e.Exact; a != (delivery.Alias{}) {
		r, err := d.look(ctx, tx, queue, a.Identity, a.Tenant)
		if err != nil || r.ID != 0 && a.Fingerprint == r.fingerprint && (!r.chosen || e.ChosenKey == "") {
			return r.Receipt, err
		}
	}
	own.Answer = delivery.Conflict
	return own.Receipt, nil
}

// makeRoom returns the receipt of the first copy of e, or one with ID 0 if e is to be stored under id. It
// brings the reserved receipts into line with that.
func (d *Database) makeRoom(ctx context.Context, tx *sql.Tx, queue int64, e *delivery.Entry, id, at int64) (delivery.Receipt, error) {
	r, err := d.find(ctx, tx, queue, e)
	switch {
	case err != nil, r.ID != 0 && r.Answer == delivery.Conflict:
		return r, err
	case r.ID != 0:
		id, at = r.ID, r.At.UnixMilli()
	case e.Reserve && e.Tenant != "":
		_, err = d.exec(ctx, tx, reserveSQL, queue, e.Identity[:], []byte{}, e.Fingerprint[:], id, at, false)
	case e.Tenant == "" && e.Key != delivery.Identity{}:
		_, err = d.exec(ctx, tx, unreserveSQL, queue, e.Identity[:])
	}
	if a := e.Exact; err == nil && a != (delivery.Alias{}) {
		_, err = d.exec(ctx, tx, reserveSQL, queue, a.Identity[:], []byte(a.Tenant), a.Fingerprint[:], id, at, e.ChosenKey != "")
	}
	return r, err
}
