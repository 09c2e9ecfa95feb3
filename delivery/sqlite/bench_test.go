package sqlite_test

import (
	"crypto/rand"
	"database/sql"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/sqlite"
)

// batch is how many messages the benchmarks put and claim in one transaction.
const batch = 64

// queue migrates db, and returns its Database and the id of a queue.
func queue(t testing.TB, db *sql.DB) (*sqlite.Database, int64) {
	t.Helper()
	d := sqlite.New(db)
	if err := d.Migrate(t.Context()); err != nil {
		t.Fatal(err)
	}
	q, err := d.Queue(t.Context(), "test", false)
	if err != nil {
		t.Fatal(err)
	}
	return d, q.ID
}

// messages returns n new messages of a tenant.
func messages(tenant string, n int) []delivery.Entry {
	all := make([]delivery.Entry, n)
	data := make([]byte, 265)
	for i := range all {
		all[i] = delivery.Entry{Tenant: tenant, Topic: "/waku/2/rs/1/0", Data: data}
		_, _ = rand.Read(all[i].Identity[:]) // never fails
	}
	return all
}

func put(t testing.TB, d *sqlite.Database, queue int64, all ...delivery.Entry) []delivery.Receipt {
	t.Helper()
	var receipts []delivery.Receipt
	if err := d.Transact(t.Context(), func(tx *sql.Tx) (err error) {
		receipts, err = d.Put(t.Context(), tx, queue, all)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return receipts
}

// BenchmarkInsert is the baseline for BenchmarkPut: it commits one INSERT per message.
func BenchmarkInsert(b *testing.B) {
	db := open(b, filepath.Join(b.TempDir(), "app.db"))
	if _, err := db.Exec("CREATE TABLE messages (id INTEGER PRIMARY KEY, identity BLOB, data BLOB)"); err != nil {
		b.Fatal(err)
	}
	all := messages("", b.N)
	b.ReportAllocs()
	b.ResetTimer()
	for _, e := range all {
		if _, err := db.Exec("INSERT INTO messages (identity, data) VALUES (?, ?)", e.Identity[:], e.Data); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkPut stores new messages in a database that has retained others. An operation is one message.
func BenchmarkPut(b *testing.B) {
	for _, retained := range []int{0, 10_000} {
		b.Run(fmt.Sprint("retained=", retained), func(b *testing.B) {
			d, q := queue(b, open(b, filepath.Join(b.TempDir(), "app.db")))
			put(b, d, q, messages("", retained)...)
			all := messages("", b.N)
			b.ReportAllocs()
			b.ResetTimer()
			for ; len(all) > 0; all = all[min(batch, len(all)):] {
				put(b, d, q, all[:min(batch, len(all))]...)
			}
		})
	}
}

// BenchmarkDrain claims and completes messages as a worker does, with one insert for each. An
// operation is one message.
func BenchmarkDrain(b *testing.B) {
	db := open(b, filepath.Join(b.TempDir(), "app.db"))
	d, q := queue(b, db)
	if _, err := db.Exec("CREATE TABLE effects (id INTEGER PRIMARY KEY, message INTEGER)"); err != nil {
		b.Fatal(err)
	}
	put(b, d, q, messages("", b.N)...)
	b.ReportAllocs()
	b.ResetTimer()
	var claimed []delivery.Claimed
	for done := 0; done < b.N; {
		if err := d.Transact(b.Context(), func(tx *sql.Tx) (err error) {
			ids, outcomes := make([]int64, len(claimed)), make([]delivery.Outcome, len(claimed))
			for i, c := range claimed {
				ids[i], outcomes[i].ID = c.ID, c.ID
			}
			if _, err := d.Hold(b.Context(), tx, 1, ids); err != nil {
				return err
			}
			for _, id := range ids {
				if err := d.Savepoint(b.Context(), tx, func(tx *sql.Tx) error {
					_, err := tx.Exec("INSERT INTO effects (message) VALUES (?)", id)
					return err
				}); err != nil {
					return err
				}
			}
			if err := d.Settle(b.Context(), tx, 1, outcomes); err != nil {
				return err
			}
			done += len(claimed)
			claimed, err = d.Claim(b.Context(), tx, q, delivery.Claim{Token: 1, Limit: batch, Lease: time.Minute})
			return err
		}); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkClaim claims messages of many tenants, while others are dead (state 3) or wait for a retry (state 2). An
// operation is one message.
func BenchmarkClaim(b *testing.B) {
	for _, c := range []struct{ tenants, dead int }{{1, 0}, {10_000, 0}, {10, 100_000}} {
		b.Run(fmt.Sprintf("tenants=%d/dead=%d", c.tenants, c.dead), func(b *testing.B) {
			db := open(b, filepath.Join(b.TempDir(), "app.db"))
			d, q := queue(b, db)
			put(b, d, q, messages("tenant 0", c.dead)...)
			if _, err := db.Exec("UPDATE delivery_work SET state = 3 - id % 2, available_at = 1 << 60"); err != nil {
				b.Fatal(err)
			}
			all := messages("", b.N)
			for i := range all {
				all[i].Tenant = fmt.Sprint("tenant ", i%c.tenants)
			}
			put(b, d, q, all...)
			b.ReportAllocs()
			b.ResetTimer()
			after := ""
			for left := b.N; left > 0; {
				if err := d.Transact(b.Context(), func(tx *sql.Tx) error {
					claimed, err := d.Claim(b.Context(), tx, q, delivery.Claim{Token: 1, Limit: batch, After: after, Lease: time.Hour})
					if err == nil && len(claimed) == 0 {
						err = fmt.Errorf("%d messages are left, and none is due", left)
					}
					if err != nil {
						return err
					}
					left -= len(claimed)
					after = claimed[len(claimed)-1].Tenant
					return nil
				}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
