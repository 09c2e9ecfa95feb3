package sqlite_test

import (
	"context"
	"database/sql"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/sqlite"
	"github.com/msgpath/msgpath/internal/testutil"
)

func order(n int) delivery.Message {
	return delivery.Message{Topic: "orders", ContentTopic: "/shop/1/order/text", Payload: fmt.Append(nil, n)}
}

func migrated(t testing.TB, db *sql.DB) *delivery.Delivery[*sql.Tx] {
	t.Helper()
	d, err := delivery.New(sqlite.New(db), delivery.Options{Consumer: "billing"})
	if err == nil {
		err = d.Migrate(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// draining returns a Delivery with default options that handles a backlog until the end of t.
func draining(t testing.TB, db *sql.DB, backlog int, h delivery.Handler[*sql.Tx]) *delivery.Delivery[*sql.Tx] {
	t.Helper()
	d := migrated(t, db)
	if _, err := db.Exec("CREATE TABLE orders (number INTEGER)"); err != nil {
		t.Fatal(err)
	}
	d.Handle("orders", h)
	var all sync.WaitGroup
	for n := range backlog {
		all.Go(func() {
			if _, err := d.Accept(t.Context(), order(n)); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	all.Go(func() { _ = d.Run(t.Context(), nil) })
	t.Cleanup(all.Wait)
	return d
}

func handleIn20ms(ctx context.Context, tx *sql.Tx, _ delivery.Message) error {
	<-time.After(20 * time.Millisecond)
	_, err := tx.ExecContext(ctx, "INSERT INTO orders VALUES (0)")
	return err
}

// The wait of each application write is measured in completed handlers, not in time, because a busy machine slows both
// down alike.
func TestApplicationWritesBetweenHandlers(t *testing.T) {
	file := filepath.Join(t.TempDir(), "app.db")
	begun := make(chan struct{})
	d := draining(t, open(t, file), 1000, func(ctx context.Context, tx *sql.Tx, m delivery.Message) error {
		select {
		case begun <- struct{}{}:
		default:
		}
		return handleIn20ms(ctx, tx, m)
	})
	application := open(t, file) // a second pool, unknown to the Delivery
	var waits []uint64
	for range 7 {
		<-begun
		before := d.Stats().Completed
		if _, err := application.Exec("INSERT INTO orders VALUES (1)"); err != nil {
			t.Fatal(err)
		}
		waits = append(waits, d.Stats().Completed-before)
	}
	slices.Sort(waits)
	if waits[3] > 20 { // about 2 on an idle machine
		t.Errorf("the writes waited for %v handlers", waits)
	}
}

// A process on schema version 3 treats a message as a duplicate if its hash has a receipt whose id is not 0. So for a
// message with an Entry.ChosenKey, the receipt of Entry.Exact must have the id 0.
func TestChosenKeyIsNoDuplicateForOldRelease(t *testing.T) {
	db := open(t, filepath.Join(t.TempDir(), "app.db"))
	d, q := queue(t, db)
	e := messages("", 1)[0]
	e.ChosenKey, e.Exact = "a", delivery.Alias{Identity: delivery.Identity{1}}
	put(t, d, q, e)
	var id int64
	if err := db.QueryRow("SELECT id FROM delivery_receipts WHERE identity = ?", e.Exact.Identity[:]).Scan(&id); err != nil || id != 0 {
		t.Errorf("got id %d, %v: an exact copy with another key would be lost", id, err)
	}
}

// BenchmarkBesideBacklog has the application commit at a fixed rate, whether or not its last transaction has
// ended, while handlers of 20 ms drain a backlog. It fails if the p95 of these transactions is 100 ms or more.
func BenchmarkBesideBacklog(b *testing.B) {
	testutil.Slow(b)
	for _, c := range []struct {
		name      string
		every     time.Duration
		otherPool bool // the application has another pool, as in another process
		accepts   bool // it calls Accept instead of Enqueue
	}{
		{name: "enqueue-5/s", every: 200 * time.Millisecond},
		{name: "enqueue-50/s", every: 20 * time.Millisecond},
		{name: "other-pool-20/s", every: 50 * time.Millisecond, otherPool: true},
		{name: "accept-20/s", every: 50 * time.Millisecond, accepts: true},
	} {
		b.Run(c.name, func(b *testing.B) {
			file := filepath.Join(b.TempDir(), "app.db")
			db := open(b, file)
			d := draining(b, db, 10_000, handleIn20ms)
			sender := d
			if c.otherPool {
				db = open(b, file)
				sender = migrated(b, db)
			}
			write := func(m delivery.Message) error {
				if c.accepts {
					_, err := d.Accept(b.Context(), m)
					return err
				}
				tx, err := db.Begin()
				if err != nil {
					return err
				}
				defer tx.Rollback()
				if _, err := sender.Enqueue(b.Context(), tx, m); err != nil {
					return err
				}
				return tx.Commit()
			}
			var mu sync.Mutex
			var waits []time.Duration
			var requests sync.WaitGroup
			for n, tick := -1, time.Tick(c.every); b.Loop(); n-- {
				<-tick
				m := order(n)
				requests.Go(func() {
					began := time.Now()
					if err := write(m); err != nil {
						b.Error(err)
					}
					mu.Lock()
					defer mu.Unlock()
					waits = append(waits, time.Since(began))
				})
			}
			handled := d.Stats().Completed
			requests.Wait()
			slices.Sort(waits)
			p95 := waits[len(waits)*95/100]
			b.ReportMetric(waits[len(waits)/2].Seconds()*1000, "p50-ms")
			b.ReportMetric(p95.Seconds()*1000, "p95-ms")
			b.ReportMetric(float64(handled)/b.Elapsed().Seconds(), "handled/s")
			b.ReportMetric(0, "ns/op")
			if p95 >= 100*time.Millisecond {
				b.Errorf("the p95 is %v, want under 100 ms", p95)
			}
		})
	}
}
