package sqlite_test

import (
	"context"
	"database/sql"
	"fmt"
	"path/filepath"
	"runtime/pprof"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/sqlite"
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

func takes20ms(ctx context.Context, tx *sql.Tx, _ delivery.Message) error {
	<-time.After(20 * time.Millisecond)
	_, err := tx.ExecContext(ctx, "INSERT INTO orders VALUES (0)")
	return err
}

// The application's writes are counted in handlers that they wait for, which a busy machine slows down too.
func TestApplicationWritesBetweenHandlers(t *testing.T) {
	file := filepath.Join(t.TempDir(), "app.db")
	begun := make(chan struct{})
	d := draining(t, open(t, file), 1000, func(ctx context.Context, tx *sql.Tx, m delivery.Message) error {
		select {
		case begun <- struct{}{}:
		default:
		}
		return takes20ms(ctx, tx, m)
	})
	application := open(t, file) // of which the Delivery knows nothing
	var waits []uint64
	for range 7 {
		<-begun
		before := d.Stats().Completed
		if _, err := application.Exec("INSERT INTO orders VALUES (1)"); err != nil {
			t.Fatal(err)
		}
		waits = append(waits, d.Stats().Completed-before)
	}
	if slices.Sort(waits); waits[3] > 20 { // about 2 on an idle machine
		t.Errorf("the writes waited for %v handlers", waits)
	}
}

// A handler has the write lock and one connection, and a writer of the application waits for it with the other.
func TestHandlerReadsThroughPool(t *testing.T) {
	db := open(t, filepath.Join(t.TempDir(), "app.db"))
	db.SetMaxOpenConns(2)
	wrote := make(chan error, 1)
	write := sync.OnceFunc(func() {
		conn, err := db.Conn(t.Context())
		go func() {
			if err == nil {
				_, err = conn.ExecContext(t.Context(), "INSERT INTO orders VALUES (1)")
				_ = conn.Close()
			}
			wrote <- err
		}()
	})
	d := draining(t, db, 1, func(ctx context.Context, tx *sql.Tx, _ delivery.Message) error {
		if _, ok := pprof.Label(ctx, "delivery_handler"); !ok {
			t.Error("pprof.Do or a tracer would hide the handler from the watch")
		}
		write()
		var n int
		if err := db.QueryRowContext(ctx, "SELECT count(*) FROM orders").Scan(&n); err != nil {
			return err
		}
		_, err := tx.ExecContext(ctx, "INSERT INTO orders VALUES (2)")
		return err
	})
	if err := <-wrote; err != nil {
		t.Fatalf("the application cannot write: %v", err)
	}
	for tick := time.Tick(time.Millisecond); d.Stats().Completed+d.Stats().Failed == 0; <-tick {
	}
	var sum int
	if err := db.QueryRow("SELECT sum(number) FROM orders").Scan(&sum); err != nil || sum != 3 || d.Stats().Failed != 0 {
		t.Errorf("the writes add up to %d, want 3; error %v, stats %+v", sum, err, d.Stats())
	}
}

// In each run of a handler, a slow query has the other connection. It waits for no lock, so nothing need give way.
func TestHandlerWaitsForSlowQuery(t *testing.T) {
	db := open(t, filepath.Join(t.TempDir(), "app.db"))
	db.SetMaxOpenConns(2)
	var runs atomic.Int64
	d := draining(t, db, 1, func(ctx context.Context, _ *sql.Tx, _ delivery.Message) error {
		runs.Add(1)
		conn, err := db.Conn(ctx)
		if err != nil {
			return err
		}
		time.AfterFunc(100*time.Millisecond, func() { _ = conn.Close() })
		return db.PingContext(ctx)
	})
	for tick := time.Tick(time.Millisecond); d.Stats().Completed+d.Stats().Failed == 0; <-tick {
	}
	if d.Stats().Completed != 1 || runs.Load() > 3 { // 1 on an idle machine
		t.Errorf("got stats %+v after %d runs", d.Stats(), runs.Load())
	}
}

// The same while another query waits for the pool. The handler may wait too, because a transaction has waited longer.
func TestHandlerWaitsInSlowPool(t *testing.T) {
	db := open(t, filepath.Join(t.TempDir(), "app.db"))
	db.SetMaxOpenConns(2)
	slowQuery := func(d time.Duration) {
		if conn, err := db.Conn(t.Context()); err == nil {
			time.AfterFunc(d, func() { _ = conn.Close() })
		}
	}
	var runs atomic.Int64
	d := draining(t, db, 0, func(ctx context.Context, _ *sql.Tx, _ delivery.Message) error {
		runs.Add(1)
		slowQuery(100 * time.Millisecond)
		go pprof.Do(t.Context(), pprof.Labels(), func(request context.Context) { _ = db.PingContext(request) })
		return db.PingContext(ctx)
	})
	slowQuery(500 * time.Millisecond)
	slowQuery(500 * time.Millisecond)
	if _, err := d.Accept(t.Context(), order(1)); err != nil {
		t.Fatal(err)
	}
	for tick := time.Tick(time.Millisecond); d.Stats().Completed+d.Stats().Failed == 0; <-tick {
	}
	if d.Stats().Completed != 1 || runs.Load() > 7 { // 1 on an idle machine, and 8 without credit
		t.Errorf("got stats %+v after %d runs", d.Stats(), runs.Load())
	}
}

// A slow handler gets through while the application's writers fill the pool.
func TestSlowHandlerInFullPool(t *testing.T) {
	db := open(t, filepath.Join(t.TempDir(), "app.db"))
	db.SetMaxOpenConns(2)
	var writers sync.WaitGroup
	defer writers.Wait()
	var runs atomic.Int64
	d := draining(t, db, 1, func(ctx context.Context, tx *sql.Tx, _ delivery.Message) error {
		if runs.Add(1) > 7 { // 4 on an idle machine
			return delivery.Dead(nil)
		}
		for range 2 {
			writers.Go(func() {
				if _, err := db.Exec("INSERT INTO orders VALUES (1)"); err != nil {
					t.Error(err)
				}
			})
		}
		<-time.After(150 * time.Millisecond)
		_, err := tx.ExecContext(ctx, "INSERT INTO orders VALUES (2)")
		return err
	})
	for tick := time.Tick(time.Millisecond); d.Stats().Completed+d.Stats().Failed == 0; <-tick {
	}
	if d.Stats().Completed != 1 {
		t.Errorf("got stats %+v after %d runs", d.Stats(), runs.Load())
	}
}

// The application's own transaction is not a handler's, and may take its time while others wait for the pool.
func TestTransactInFullPool(t *testing.T) {
	db := open(t, filepath.Join(t.TempDir(), "app.db"))
	db.SetMaxOpenConns(2)
	d, _ := queue(t, db)
	other, err := db.Conn(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	if err := d.Transact(t.Context(), func(tx *sql.Tx) error {
		go db.PingContext(t.Context())
		<-time.After(300 * time.Millisecond) // a handler with such a goroutine would have given way
		_, err := tx.Exec("CREATE TABLE mine (n INTEGER)")
		return err
	}); err != nil {
		t.Error(err)
	}
}

// A running process of version 3 takes a message for a duplicate if its hash has a receipt whose id is not 0.
func TestChosenKeyHidesFromEarlierRelease(t *testing.T) {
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
	for _, c := range []struct {
		name      string
		every     time.Duration
		elsewhere bool // the application has another pool, as in another process
		accepts   bool // it calls Accept instead of Enqueue
	}{
		{name: "enqueue-5/s", every: 200 * time.Millisecond},
		{name: "enqueue-50/s", every: 20 * time.Millisecond},
		{name: "other-pool-20/s", every: 50 * time.Millisecond, elsewhere: true},
		{name: "accept-20/s", every: 50 * time.Millisecond, accepts: true},
	} {
		b.Run(c.name, func(b *testing.B) {
			file := filepath.Join(b.TempDir(), "app.db")
			db := open(b, file)
			d := draining(b, db, 10_000, takes20ms)
			sender := d
			if c.elsewhere {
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
