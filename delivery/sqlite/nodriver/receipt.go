package nodriver

import (
	"context"
	"database/sql"
	"encoding/binary"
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

// countsFor reports whether r is a receipt that e does not ignore.
func (r stored) countsFor(e *delivery.Entry) bool {
	return r.ID != 0 && (!r.reserved || e.Key == delivery.Identity{})
}

// copies returns the receipts of the messages that e's Aliases and its Exact lead to. If e has a ChosenKey, it is only
// a duplicate of those with the same key, and may adopt one of the keyless.
func (d *Database) copies(ctx context.Context, tx *sql.Tx, queue int64, e *delivery.Entry) (same, keyless []delivery.Receipt, err error) {
	add := func(a delivery.Alias, r stored) {
		if e.ChosenKey != "" && a.Identity != e.Identity {
			keyless = append(keyless, r.Receipt)
		} else {
			same = append(same, r.Receipt)
		}
	}
	for _, a := range e.Aliases {
		r, err := d.look(ctx, tx, queue, a.Identity, a.Tenant)
		if err != nil {
			return nil, nil, err
		}
		if r.countsFor(e) && !r.chosen && (a.Fingerprint == r.fingerprint || a.Fingerprint == [32]byte{}) {
			add(a, r)
		}
	}
	if a := e.Exact; a != (delivery.Alias{}) {
		r, err := d.look(ctx, tx, queue, a.Identity, a.Tenant)
		if err != nil {
			return nil, nil, err
		}
		if r.ID != 0 && a.Fingerprint == r.fingerprint && (!r.chosen || e.ChosenKey == "") {
			add(a, r)
		}
	}
	return same, keyless, nil
}

// find returns the receipt of the first copy of e. If there is none, its ID is 0, and e may adopt one of keyless.
func (d *Database) find(ctx context.Context, tx *sql.Tx, queue int64, e *delivery.Entry) (first delivery.Receipt, keyless []delivery.Receipt, err error) {
	own, err := d.look(ctx, tx, queue, e.Identity, e.Tenant)
	if !own.countsFor(e) {
		own.ID = 0
	}
	if err != nil || own.ID != 0 && own.fingerprint == e.Fingerprint {
		return own.Receipt, nil, err
	}
	same, keyless, err := d.copies(ctx, tx, queue, e)
	if len(same) > 0 {
		return same[0], nil, nil
	}
	own.Answer = delivery.Conflict
	return own.Receipt, keyless, err
}

// adopt returns the first of keyless that no other chosen key has adopted, or a receipt with ID 0. The adoption is
// noted as a reserved receipt whose identity is the message's id. It has 8 bytes, so it is no message's identity.
func (d *Database) adopt(ctx context.Context, tx *sql.Tx, queue int64, e *delivery.Entry, keyless []delivery.Receipt, at int64) (delivery.Receipt, error) {
	for _, r := range keyless {
		note := binary.BigEndian.AppendUint64(nil, uint64(r.ID))
		if n, err := d.exec(ctx, tx, reserveSQL, queue, note, []byte{}, e.Identity[:], r.ID, at, false); n > 0 || err != nil {
			return r, err
		}
	}
	return delivery.Receipt{}, nil
}

// makeRoom returns the receipt of the first copy of e, or one with ID 0 if e is to be stored under id. It
// brings the other receipts into line with that.
func (d *Database) makeRoom(ctx context.Context, tx *sql.Tx, queue int64, e *delivery.Entry, id, at int64) (delivery.Receipt, error) {
	r, keyless, err := d.find(ctx, tx, queue, e)
	if err != nil || r.ID != 0 && r.Answer == delivery.Conflict {
		return r, err
	}
	known := r.ID != 0
	if !known {
		if r, err = d.adopt(ctx, tx, queue, e, keyless, at); err != nil {
			return r, err
		}
	}
	if r.ID != 0 {
		id, at = r.ID, r.At.UnixMilli()
	}
	switch {
	case known:
	case e.Reserve && e.Tenant != "":
		_, err = d.exec(ctx, tx, reserveSQL, queue, e.Identity[:], []byte{}, e.Fingerprint[:], id, at, false)
	case e.Tenant == "" && e.Key != delivery.Identity{}:
		_, err = d.exec(ctx, tx, unreserveSQL, queue, e.Identity[:])
	}
	if adopted := !known && r.ID != 0; adopted && err == nil {
		_, err = d.exec(ctx, tx, receiptSQL, queue, e.Identity[:], []byte(e.Tenant), e.Fingerprint[:], id, at)
	}
	if a := e.Exact; err == nil && a != (delivery.Alias{}) {
		_, err = d.exec(ctx, tx, reserveSQL, queue, a.Identity[:], []byte(a.Tenant), a.Fingerprint[:], id, at, e.ChosenKey != "")
	}
	return r, err
}
