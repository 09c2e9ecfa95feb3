package nodriver

import (
	"context"
	"database/sql"
	"encoding/binary"
	"time"

	"github.com/msgpath/msgpath/delivery"
)

// A receipt is the permanent record that a message was stored. delivery.Entry defines the terms reserved receipt,
// alias, chosen key and adoption.
//
// A row of delivery_receipts normally has the message's id in the column id, and 0 in chosen_by. The two are swapped in
// the receipt that is reserved for the Exact of an entry with a ChosenKey. So id + chosen_by is the message's id.
const (
	// The last column is a delivery.State. A message without a row in delivery_work is completed.
	findReceiptSQL = `SELECT r.id + r.chosen_by AS id, r.at, r.fingerprint, r.reserved, r.chosen_by <> 0 AS chosen,
			CASE w.state WHEN 3 THEN 2 ELSE w.state IS NULL END AS state
		FROM delivery_receipts r LEFT JOIN delivery_work w ON w.id = r.id + r.chosen_by
		WHERE r.queue = ? AND r.identity = ? AND r.tenant = ?`

	reserveSQL = `INSERT INTO delivery_receipts (queue, identity, tenant, fingerprint, id, chosen_by, at, reserved)
		VALUES (?1, ?2, ?3, ?4, iif(?7, 0, ?5), iif(?7, ?5, 0), ?6, TRUE) ON CONFLICT DO NOTHING`

	unreserveSQL = `DELETE FROM delivery_receipts WHERE queue = ? AND identity = ? AND tenant = x'' AND reserved`
)

// receiptRow is a row of delivery_receipts. Its ID is 0 if no row was found.
type receiptRow struct {
	delivery.Receipt
	fingerprint  [32]byte
	reserved     bool
	hasChosenKey bool // the receipt was reserved as the Exact of an entry with a ChosenKey
}

// readReceipt returns the receipt with the given identity and tenant. find is the statement of findReceiptSQL.
func readReceipt(
	ctx context.Context, find *sql.Stmt, queue int64, identity delivery.Identity, tenant string,
) (receiptRow, error) {
	rows, err := find.QueryContext(ctx, queue, identity[:], []byte(tenant))
	if err != nil {
		return receiptRow{}, err
	}
	defer rows.Close()
	if !rows.Next() {
		return receiptRow{}, rows.Err()
	}
	r := receiptRow{Answer: delivery.Duplicate}
	var at int64
	var fingerprint sql.RawBytes
	if err := rows.Scan(&r.ID, &at, &fingerprint, &r.reserved, &r.hasChosenKey, &r.State); err != nil {
		return receiptRow{}, err
	}
	r.At = time.UnixMilli(at)
	copy(r.fingerprint[:], fingerprint)
	return r, nil
}

// appliesTo reports whether r was found and may be matched against e. An entry with a Key ignores reserved receipts.
func (r receiptRow) appliesTo(e *delivery.Entry) bool {
	return r.ID != 0 && (!r.reserved || e.Key == delivery.Identity{})
}

// findCopies returns the receipts of the stored messages that match e.Aliases or e.Exact. If e has no ChosenKey, all
// matches are in duplicates. Otherwise only those with e's Identity are. The other matches are messages that were
// stored without a chosen key, and are in adoptable.
func findCopies(
	ctx context.Context, find *sql.Stmt, queue int64, e *delivery.Entry,
) (duplicates, adoptable []delivery.Receipt, err error) {
	add := func(a delivery.Alias, r receiptRow) {
		if e.ChosenKey != "" && a.Identity != e.Identity {
			adoptable = append(adoptable, r.Receipt)
		} else {
			duplicates = append(duplicates, r.Receipt)
		}
	}
	var exact receiptRow
	hasExact := e.Exact != delivery.Alias{}
	if hasExact {
		if exact, err = readReceipt(ctx, find, queue, e.Exact.Identity, e.Exact.Tenant); err != nil {
			return nil, nil, err
		}
	}
	for _, a := range e.Aliases {
		r := exact // one of the aliases usually names the same receipt
		if !hasExact || a.Identity != e.Exact.Identity || a.Tenant != e.Exact.Tenant {
			if r, err = readReceipt(ctx, find, queue, a.Identity, a.Tenant); err != nil {
				return nil, nil, err
			}
		}
		if r.appliesTo(e) && !r.hasChosenKey && (a.Fingerprint == r.fingerprint || a.Fingerprint == [32]byte{}) {
			add(a, r)
		}
	}
	if exact.ID != 0 && e.Exact.Fingerprint == exact.fingerprint && (!exact.hasChosenKey || e.ChosenKey == "") {
		add(e.Exact, exact)
	}
	return duplicates, adoptable, nil
}

// findFirstCopy returns the receipt of the stored message that e repeats, with the answer Duplicate or Conflict. If
// there is none, the receipt's ID is 0, and e may adopt one of the messages in adoptable.
func (d *Database) findFirstCopy(
	ctx context.Context, tx *sql.Tx, queue int64, e *delivery.Entry,
) (first delivery.Receipt, adoptable []delivery.Receipt, err error) {
	find, err := d.statement(ctx, tx, findReceiptSQL)
	if err != nil {
		return first, nil, err
	}
	own, err := readReceipt(ctx, find, queue, e.Identity, e.Tenant)
	if !own.appliesTo(e) {
		own.ID = 0
	}
	if err != nil || own.ID != 0 && own.fingerprint == e.Fingerprint {
		return own.Receipt, nil, err
	}
	duplicates, adoptable, err := findCopies(ctx, find, queue, e)
	if len(duplicates) > 0 {
		return duplicates[0], nil, nil
	}
	own.Answer = delivery.Conflict
	return own.Receipt, adoptable, err
}

// adopt lets e adopt the first message in adoptable that no other chosen key has adopted, and returns that
// message's receipt. If there is none, the receipt's ID is 0. The adoption is recorded by a marker: a reserved receipt
// whose identity is the message's id. That identity has 8 bytes, so it cannot collide with the identity of a message.
func (d *Database) adopt(
	ctx context.Context, tx *sql.Tx, queue int64, e *delivery.Entry, adoptable []delivery.Receipt, at int64,
) (delivery.Receipt, error) {
	for _, r := range adoptable {
		marker := binary.BigEndian.AppendUint64(nil, uint64(r.ID))
		if n, err := d.exec(ctx, tx, reserveSQL,
			queue, marker, []byte{}, e.Identity[:], r.ID, at, false); n > 0 || err != nil {
			return r, err
		}
	}
	return delivery.Receipt{}, nil
}

// reconcileReceipts returns the receipt of the stored message that e repeats or adopts. If the receipt's ID is 0, e is
// new, and the caller must store it under id. Unless e is a conflict, reconcileReceipts also writes the reserved
// receipts of e. If e adopts a message, it writes e's own receipt too, the one with e's Tenant and Identity. For an
// entry with a Key, it first deletes a reserved receipt that would collide with e's own.
func (d *Database) reconcileReceipts(
	ctx context.Context, tx *sql.Tx, queue int64, e *delivery.Entry, id, at int64,
) (delivery.Receipt, error) {
	r, adoptable, err := d.findFirstCopy(ctx, tx, queue, e)
	if err != nil || r.ID != 0 && r.Answer == delivery.Conflict {
		return r, err
	}
	isDuplicate := r.ID != 0
	if !isDuplicate {
		if r, err = d.adopt(ctx, tx, queue, e, adoptable, at); err != nil {
			return r, err
		}
	}
	if r.ID != 0 {
		id, at = r.ID, r.At.UnixMilli()
	}
	switch {
	case isDuplicate:
	case e.Reserve && e.Tenant != "":
		_, err = d.exec(ctx, tx, reserveSQL, queue, e.Identity[:], []byte{}, e.Fingerprint[:], id, at, false)
	case e.Tenant == "" && e.Key != delivery.Identity{}:
		_, err = d.exec(ctx, tx, unreserveSQL, queue, e.Identity[:])
	}
	if adopted := !isDuplicate && r.ID != 0; adopted && err == nil {
		_, err = d.exec(ctx, tx, insertReceiptSQL, queue, e.Identity[:], []byte(e.Tenant), e.Fingerprint[:], id, at)
	}
	if a := e.Exact; err == nil && a != (delivery.Alias{}) {
		_, err = d.exec(ctx, tx, reserveSQL, queue, a.Identity[:], []byte(a.Tenant), a.Fingerprint[:], id, at, e.ChosenKey != "")
	}
	return r, err
}
