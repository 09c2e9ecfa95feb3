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
	"github.com/msgpath/msgpath/internal/lifecycle"
)

// idle is a driver whose connections are only taken and given back.
type idle struct {
	driver.Connector
	driver.Conn
}

func (idle) Connect(context.Context) (driver.Conn, error) { return idle{}, nil }
func (idle) Close() error                                 { return nil }

// clients send one query after the other.
type clients struct {
	n       int
	query   time.Duration // how long each keeps its connection
	timeout time.Duration // how long each waits for one; 0: for ever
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

func TestRule(t *testing.T) {
	const (
		handler = time.Minute
		stuck   = time.Hour
		soon    = checkInterval + lockQueryInterval
		late    = checkInterval + stallTimeout
	)
	type answer func(context.Context, handling.Transaction, time.Duration) (bool, error)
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
		name    string
		size    int
		clients []clients
		blocks  answer
		repeats int
		follows bool          // another cycle has just been broken
		lasts   time.Duration // until the rollback, or else handler
		warns   bool
	}{
		{name: "lock cycle", size: 3, clients: []clients{{n: 2, query: stuck}}, blocks: yes, lasts: soon},
		{
			name: "lock cycle beside requests that time out", size: 3, blocks: yes, lasts: soon,
			clients: []clients{{n: 2, query: stuck}, {n: 5, timeout: 20 * time.Millisecond}},
		},
		{name: "nobody waits for a lock", size: 3, clients: []clients{{n: 9, query: stuck}}, blocks: no, lasts: handler, warns: true},
		{name: "database cannot tell", size: 3, clients: []clients{{n: 2, query: stuck}}, lasts: late, warns: true},
		{name: "database still cannot tell", size: 3, clients: []clients{{n: 2, query: stuck}}, repeats: 3, lasts: handler, warns: true},
		{name: "lock cycle again", size: 3, clients: []clients{{n: 2, query: stuck}}, repeats: 3, blocks: yes, lasts: checkInterval + 8*lockQueryInterval, warns: true},
		{name: "slow handler gets through", size: 3, clients: []clients{{n: 2, query: stuck}}, repeats: 6, blocks: yes, lasts: handler, warns: true},
		{name: "lock held briefly", size: 10, clients: []clients{{n: 30, query: time.Second}}, blocks: notIdle, lasts: handler},
		{name: "lock held briefly after a cycle", size: 10, clients: []clients{{n: 30, query: time.Second}}, follows: true, blocks: notIdle, lasts: soon},
		{name: "crowded pool", size: 10, clients: []clients{{n: 300, query: 250 * time.Millisecond}}, blocks: no, lasts: handler},
		{name: "writers with deadlines", size: 10, clients: []clients{{n: 30, query: 300 * time.Millisecond}}, blocks: yes, lasts: soon},
		{name: "writers with deadlines, database cannot tell", size: 10, clients: []clients{{n: 30, query: 300 * time.Millisecond}}, lasts: handler, warns: true},
		{name: "database does not answer", size: 3, clients: []clients{{n: 2, query: stuck}}, blocks: silent, lasts: late, warns: true},
		{name: "free connection", size: 3, clients: []clients{{n: 1, query: stuck}}, blocks: yes, lasts: handler},
		{name: "unbounded pool", clients: []clients{{n: 9, query: stuck}}, blocks: yes, lasts: handler},
		{name: "pool of one", size: 1, clients: []clients{{n: 1, query: stuck}}, lasts: handler, warns: true},
		{name: "busy pool", size: 10, clients: []clients{{n: 30, query: 200 * time.Millisecond}}, blocks: no, lasts: handler},
		{name: "slow queries", size: 10, clients: []clients{{n: 20, query: 2 * time.Second}}, blocks: no, lasts: handler},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				db := sql.OpenDB(idle{})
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
					Repeats: c.repeats, RollBack: rollBack, FollowsCycle: func() bool { return c.follows },
					Stalled: func(int, time.Duration) { warnings <- time.Since(began) },
				}))
				_ = lifecycle.Sleep(ctx, handler)
				stop()

				if lasted := time.Since(began); lasted != c.lasts {
					t.Errorf("the handler ran for %v, want %v", lasted, c.lasts)
				}
				if cause := context.Cause(ctx); errors.Is(cause, delivery.ErrGaveWay) != (c.lasts < handler) {
					t.Errorf("its context has the cause %v", cause)
				}
				if cause := context.Cause(ctx); errors.Is(cause, handling.ErrUnconfirmed) != (c.lasts == late) {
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

// drained is a driver whose own pool has no connection left.
type drained struct{ driver.Connector }

func (drained) Connect(ctx context.Context) (driver.Conn, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestLockCycleThroughPoolBelow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := sql.OpenDB(drained{})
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
		stop := Watch{Pool: untouchable{T: t}}.Start(t.Context())
		defer stop()
		time.Sleep(time.Minute)
	})
}

type untouchable struct {
	Pool
	*testing.T
}

func (u untouchable) AwaitConnection(context.Context) { u.Error("the pool is watched") }
