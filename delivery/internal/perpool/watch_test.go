package perpool

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/internal/handling"
	"github.com/msgpath/msgpath/internal/base/lifecycle"
)

// stubDriver is a driver whose connections are only taken and given back.
type stubDriver struct {
	driver.Connector
	driver.Conn
}

func (stubDriver) Connect(context.Context) (driver.Conn, error) { return stubDriver{}, nil }
func (stubDriver) Close() error                                 { return nil }

// clients describes n clients of the pool, each of which sends one query after another.
type clients struct {
	n       int
	query   time.Duration // how long each keeps its connection
	timeout time.Duration // how long each waits for a connection; 0 means no limit
}

func (c clients) run(ctx context.Context, db *sql.DB, running *sync.WaitGroup) {
	for range c.n {
		running.Go(func() {
			for ctx.Err() == nil {
				c.send(ctx, db)
			}
		})
	}
	synctest.Wait()
}

func (c clients) send(ctx context.Context, db *sql.DB) {
	waiting := ctx
	if c.timeout > 0 {
		var cancel context.CancelFunc
		waiting, cancel = context.WithTimeout(ctx, c.timeout)
		defer cancel()
	}
	if conn, err := db.Conn(waiting); err == nil {
		_ = lifecycle.Sleep(ctx, c.query)
		_ = conn.Close()
	}
}

// Each case runs a handler while clients load its pool, and checks when Watch rolls it back and whether Watch warns.
func TestRollbacksAndWarnings(t *testing.T) {
	const (
		fullRun     = time.Minute
		stuck       = time.Hour                         // a query time that outlasts the test
		confirmed   = checkInterval + lockQueryInterval // time until a confirmed cycle is rolled back
		unconfirmed = checkInterval + stallTimeout      // the same if the database cannot be asked
	)
	// Fakes of Watch.Blocks, which asks the database whether others wait for the handler's locks.
	type blocksFunc func(context.Context, handling.Transaction, time.Duration) (bool, error)
	yes := func(context.Context, handling.Transaction, time.Duration) (bool, error) { return true, nil }
	no := func(context.Context, handling.Transaction, time.Duration) (bool, error) { return false, nil }
	notIdle := func(_ context.Context, _ handling.Transaction, idle time.Duration) (bool, error) {
		return idle == 0, nil
	}
	silent := func(ctx context.Context, _ handling.Transaction, _ time.Duration) (bool, error) {
		<-ctx.Done()
		return false, ctx.Err()
	}
	for _, c := range []struct {
		name       string
		size       int
		clients    []clients
		blocks     blocksFunc
		repeats    int           // earlier rollbacks of the handler
		afterCycle bool          // another cycle has just been broken
		lasts      time.Duration // time until the rollback; fullRun if there is none
		warns      bool
	}{
		{name: "lock cycle", size: 3, clients: []clients{{n: 2, query: stuck}}, blocks: yes, lasts: confirmed},
		{
			name: "lock cycle beside requests that time out", size: 3, blocks: yes, lasts: confirmed,
			clients: []clients{{n: 2, query: stuck}, {n: 5, timeout: 20 * time.Millisecond}},
		},
		{name: "nobody waits for a lock", size: 3, clients: []clients{{n: 9, query: stuck}}, blocks: no, lasts: fullRun, warns: true},
		{
			name: "database cannot tell", size: 3, clients: []clients{{n: 2, query: stuck}},
			lasts: unconfirmed, warns: true,
		},
		{name: "database still cannot tell", size: 3, clients: []clients{{n: 2, query: stuck}}, repeats: 3, lasts: fullRun, warns: true},
		{name: "lock cycle again", size: 3, clients: []clients{{n: 2, query: stuck}}, repeats: 3, blocks: yes, lasts: checkInterval + 8*lockQueryInterval, warns: true},
		{name: "slow handler gets through", size: 3, clients: []clients{{n: 2, query: stuck}}, repeats: 6, blocks: yes, lasts: fullRun, warns: true},
		{name: "lock held briefly", size: 10, clients: []clients{{n: 30, query: time.Second}}, blocks: notIdle, lasts: fullRun},
		{name: "lock held briefly after a cycle", size: 10, clients: []clients{{n: 30, query: time.Second}}, afterCycle: true, blocks: notIdle, lasts: confirmed},
		{name: "crowded pool", size: 10, clients: []clients{{n: 300, query: 250 * time.Millisecond}}, blocks: no, lasts: fullRun},
		{name: "writers with deadlines", size: 10, clients: []clients{{n: 30, query: 300 * time.Millisecond}}, blocks: yes, lasts: confirmed},
		{name: "writers with deadlines, database cannot tell", size: 10, clients: []clients{{n: 30, query: 300 * time.Millisecond}}, lasts: fullRun, warns: true},
		{name: "database does not answer", size: 3, clients: []clients{{n: 2, query: stuck}}, blocks: silent, lasts: unconfirmed, warns: true},
		{name: "free connection", size: 3, clients: []clients{{n: 1, query: stuck}}, blocks: yes, lasts: fullRun},
		{name: "unbounded pool", clients: []clients{{n: 9, query: stuck}}, blocks: yes, lasts: fullRun},
		{name: "pool of one", size: 1, clients: []clients{{n: 1, query: stuck}}, lasts: fullRun, warns: true},
		{name: "busy pool", size: 10, clients: []clients{{n: 30, query: 200 * time.Millisecond}}, blocks: no, lasts: fullRun},
		{name: "slow queries", size: 10, clients: []clients{{n: 20, query: 2 * time.Second}}, blocks: no, lasts: fullRun},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				db := sql.OpenDB(stubDriver{})
				defer db.Close()
				db.SetMaxOpenConns(c.size)
				conn, err := db.Conn(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				defer conn.Close()
				var running sync.WaitGroup
				defer running.Wait()
				application, end := context.WithCancel(t.Context())
				defer end()
				for _, group := range c.clients {
					group.run(application, db, &running)
				}

				ctx, rollBack := context.WithCancelCause(t.Context())
				defer rollBack(nil)
				warnings := make(chan time.Duration, 100)
				began := time.Now()
				stop := Watch{Pool: SQL{DB: db}, Blocks: c.blocks}.Start(handling.Mark(ctx, handling.Transaction{
					Repeats: c.repeats, RollBack: rollBack, FollowsCycle: func() bool { return c.afterCycle },
					Stalled: func(int, time.Duration) { warnings <- time.Since(began) },
				}))
				_ = lifecycle.Sleep(ctx, fullRun)
				stop()

				if lasted := time.Since(began); lasted != c.lasts {
					t.Errorf("the handler ran for %v, want %v", lasted, c.lasts)
				}
				if cause := context.Cause(ctx); errors.Is(cause, delivery.ErrGaveWay) != (c.lasts < fullRun) {
					t.Errorf("its context has the cause %v", cause)
				}
				if cause := context.Cause(ctx); errors.Is(cause, handling.ErrUnconfirmed) != (c.lasts == unconfirmed) {
					t.Errorf("its context has the cause %v, want an unconfirmed cycle exactly after a standstill", cause)
				}
				if warned := len(warnings) > 0; warned != c.warns || len(warnings) > 1 {
					t.Errorf("got %d warnings", len(warnings))
				}
				if c.blocks == nil && c.size > 1 && len(warnings) > 0 {
					if after := <-warnings; after > 5*time.Second {
						t.Errorf("warned after %v, want 5 s at most", after)
					}
				}
			})
		})
	}
}

// exhaustedDriver is a driver whose own pool has no connection left.
type exhaustedDriver struct{ driver.Connector }

func (exhaustedDriver) Connect(ctx context.Context) (driver.Conn, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestLockCycleThroughUnderlyingPool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := sql.OpenDB(exhaustedDriver{})
		defer db.Close()
		ctx, rollBack := context.WithCancelCause(t.Context())
		defer rollBack(nil)
		blocks := func(context.Context, handling.Transaction, time.Duration) (bool, error) { return true, nil }
		watch := Watch{Pool: SQL{DB: db, MayBeStacked: true}, Blocks: blocks}
		stop := watch.Start(handling.Mark(ctx, handling.Transaction{RollBack: rollBack, FollowsCycle: func() bool { return false }}))
		defer stop()
		_ = lifecycle.Sleep(ctx, 2*lockQueryInterval)
		if cause := context.Cause(ctx); !errors.Is(cause, ErrFull) {
			t.Errorf("the handler's context has the cause %v", cause)
		}
	})
}

// A transaction of the application is not watched.
func TestUnmarkedTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stop := Watch{Pool: forbiddenPool{T: t}}.Start(t.Context())
		defer stop()
		time.Sleep(time.Minute)
	})
}

type forbiddenPool struct {
	Pool
	*testing.T
}

func (u forbiddenPool) AwaitConnection(context.Context) { u.Error("the pool is watched") }
