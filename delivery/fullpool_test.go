package delivery_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/postgres"
	"github.com/msgpath/msgpath/internal/base/lifecycle"
	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

// startWriters has the application run addStock at each interval. Each update gives up after timeout.
func (s *shop) startWriters(interval, timeout time.Duration) {
	s.background.Go(func() {
		for lifecycle.Sleep(s.Context(), interval) == nil {
			s.background.Go(func() {
				ctx, cancel := context.WithTimeout(s.Context(), timeout)
				defer cancel()
				_ = s.inPool(ctx, addStock)
			})
		}
	})
}

// lockAndSleep returns a handler that locks the row of the stock table for d, and never uses the pool.
func lockAndSleep(d time.Duration) func(context.Context, execute) error {
	return func(ctx context.Context, inTx execute) error {
		if err := inTx(ctx, addStock); err != nil {
			return err
		}
		return lifecycle.Sleep(ctx, d)
	}
}

// While writers fill the pool and wait for its lock, a slow handler looks like a lock cycle (see shop.lockCycle). It is
// rolled back after 1 s and after 2 s, and its third call completes.
func TestSlowHandlerCompletes(t *testing.T) {
	testutil.Slow(t)
	onPostgres(t, 4, func(s *shop) {
		d := s.backlog(delivery.Options{}, 1, lockAndSleep(3*time.Second))
		s.startWriters(100*time.Millisecond, time.Hour)
		s.runUntil(d, func(stats delivery.Stats) bool { return stats.Completed == 1 || s.calls.Load() > 3 })
		if stats := d.Stats(); stats.Completed != 1 || stats.Failed > 0 || s.calls.Load() > 3 {
			s.Errorf("got the stats %+v after %d calls, want a completion within 3", stats, s.calls.Load())
		}
	})
}

// Handlers that queue for one row while the pool is full are not rolled back, although they block each other.
func TestHotRowInBusyPool(t *testing.T) {
	testutil.Slow(t)
	t.Parallel()
	s := shopOnPgx(t, postgrestest.Database(t), 8)
	d := s.backlog(delivery.Options{Workers: 6}, 18, lockAndSleep(300*time.Millisecond))
	s.startQueries(16, 50*time.Millisecond)
	s.drain(d, 18, 0)
}

// hiddenCycle returns a service whose first handler call locks the stock and keeps reading through the pool. The
// application's writers wait for that lock, but time out so soon that the pool keeps freeing connections.
func (s *shop) hiddenCycle() service {
	return s.backlog(delivery.Options{}, 1, func(ctx context.Context, inTx execute) error {
		if err := inTx(ctx, addStock); err != nil || s.calls.Load() > 1 {
			return err
		}
		s.startWriters(50*time.Millisecond, 3*time.Second)
		for {
			if err := s.inPool(ctx, "SELECT n FROM stock"); err != nil {
				return err
			}
		}
	})
}

func TestLockCycleWhileWritersTimeOut(t *testing.T) {
	testutil.Slow(t)
	t.Parallel()
	for name, open := range map[string]func(*testing.T, string, int) *shop{"pgx": shopOnPgx, "sql": shopOnSQL, "pool below": shopOnStacked} {
		t.Run(name, func(t *testing.T) {
			s := open(t, postgrestest.Database(t), 10)
			s.drain(s.hiddenCycle(), 1, 1)
			s.requireConfirmedCycle()
		})
	}
}

// opaqueConnector hides that its connections are those of pgx, as a tracing driver does.
type opaqueConnector struct{ driver.Connector }

type contextConn interface {
	driver.Conn
	driver.ConnBeginTx
	driver.ExecerContext
	driver.QueryerContext
	driver.SessionResetter
}

func (o opaqueConnector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := o.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return struct{ contextConn }{conn.(contextConn)}, nil
}

// If the server cannot be asked about locks, the cycle of hiddenCycle is only logged.
func TestUnconfirmedHiddenCycleIsLogged(t *testing.T) {
	testutil.Slow(t)
	t.Parallel()
	config, err := pgx.ParseConfig(postgrestest.Database(t))
	must(t, err)
	db := sql.OpenDB(opaqueConnector{stdlib.GetConnector(*config)})
	s := shopOn(t, db, postgres.NewSQL(db), 10)
	warned := func() bool { return strings.Contains(s.log.String(), "stays full while a handler runs") }
	d := s.hiddenCycle()
	s.runUntil(d, func(stats delivery.Stats) bool { return warned() || stats.Failed > 0 })
	if stats := d.Stats(); !warned() || stats.Repeated > 0 {
		t.Errorf("got the stats %+v, want a warning and no repeat; log:\n%s", stats, &s.log)
	}
}

// Handlers leave a connection free in a pool whose size database/sql does not know, however many Deliveries share it.
func TestHandlersOnUnderlyingPool(t *testing.T) {
	testutil.Slow(t)
	t.Parallel()
	const messages = 30
	for _, c := range []struct{ size, deliveries int }{{4, 1}, {2, 1}, {6, 2}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			s := shopOnStacked(t, postgrestest.Database(t), c.size)
			var running atomic.Int64
			var services []service
			for i := range c.deliveries {
				o := delivery.Options{Consumer: fmt.Sprint("consumer", i)}
				services = append(services, s.backlog(o, messages, func(ctx context.Context, _ execute) error {
					defer running.Add(-1)
					if int(running.Add(1)) == c.size {
						return fmt.Errorf("handlers have all %d connections", c.size)
					}
					if err := lifecycle.Sleep(ctx, 50*time.Millisecond); err != nil {
						return err
					}
					return s.inPool(ctx, "SELECT n FROM stock")
				}))
			}
			var draining sync.WaitGroup
			for _, d := range services {
				draining.Go(func() {
					s.runUntil(d, func(stats delivery.Stats) bool { return stats.Completed == messages || stats.Failed > 0 })
					if stats := d.Stats(); stats.Completed != messages || stats.Failed > 0 || stats.Repeated > 0 {
						t.Errorf("got the stats %+v; log:\n%s", stats, &s.log)
					}
				})
			}
			draining.Wait()
		})
	}
}
