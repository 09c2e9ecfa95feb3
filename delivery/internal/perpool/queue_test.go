package perpool

import (
	"context"
	"database/sql"
	"reflect"
	"runtime/pprof"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/delivery/internal/handling"
)

// exhausted returns another pool, whose connections are in use until the end of the test.
func (a app) exhausted() app {
	db := sql.OpenDB(idle{})
	a.Cleanup(func() { _ = db.Close() })
	db.SetMaxOpenConns(2)
	other := app{a.T, db, &Watch[*sql.Conn]{Shared: new(Shared), Pool: func() Pool { return SQL{db} }}}
	other.fill(24 * time.Hour)
	return other
}

// handlers returns a request that starts two handlers of another Run on the pool. They read through it, and do not
// give way.
func (a app) handlers() func(context.Context) {
	return func(ctx context.Context) {
		run := pprof.WithLabels(ctx, handling.RunLabels())
		a.watch.Serve(run)
		for range 2 {
			go func() {
				marked := handling.Mark(handling.Label(run), handling.Transaction{Message: 2, Interrupt: func(error) {}})
				w := &Watch[*sql.Conn]{Shared: a.watch.Shared, Pool: a.watch.Pool, Harmless: func(context.Context, *sql.Conn) bool { return true }}
				_ = w.Handler(marked, func(*sql.Conn) error { return a.reads(ctx) })(nil)
			}()
		}
	}
}

func TestWaiting(t *testing.T) {
	withPool(t, 2, func(a app) {
		pool := SQL{a.db}
		a.fill(time.Second)
		for want := range 3 {
			go pool.StandsStill(a.Context(), time.Hour)
			if synctest.Wait(); pool.Waiting() != want {
				a.Errorf("%d wait, want %d", pool.Waiting(), want)
			}
			go a.reads(a.Context())
		}
		if _ = sleeps(2 * time.Second)(a.Context()); pool.Waiting() != 0 {
			a.Errorf("%d still wait", pool.Waiting())
		}
	})
}

// A slow query has the other connection. The application waits too, but for another pool.
func TestApplicationWaitsForAnotherPool(t *testing.T) {
	withoutLocks(t, func(a app) {
		other := a.exhausted()
		slow := func(ctx context.Context) { _ = a.use(ctx, 3*patience) }
		for _, requests := range [][]func(context.Context){{slow, other.nested}, {slow, other.nested, a.handlers()}} {
			a.watch.slack.Store(int64(patience))
			for try, want := range []bool{true, true, false} {
				if _, gaveWay := a.handle(a.reads, requests...); gaveWay != want {
					a.Errorf("beside %d requests, try %d gave way: %v", len(requests), try, gaveWay)
				}
			}
		}
	})
}

// Handlers that wait for another pool explain nobody in the queue of this one.
func TestNestedQueriesBesideAnotherPool(t *testing.T) {
	withoutLocks(t, func(a app) {
		other := a.exhausted()
		for try := range 3 {
			if took, _ := a.handle(a.reads, a.nested, other.handlers()); took != detection {
				a.Errorf("deadlock %d lasted %v", try, took)
			}
		}
	})
}

// unreadable is a pool of a library whose private fields have changed.
type unreadable struct{ SQL }

func (unreadable) Waiting() int { return Unknown }

func TestNestedQueriesInUnknownQueue(t *testing.T) {
	withoutLocks(t, func(a app) {
		a.watch.Pool = func() Pool { return unreadable{SQL{a.db}} }
		for try := range 3 {
			if took, _ := a.handle(a.reads, a.nested); took != detection {
				a.Errorf("deadlock %d lasted %v", try, took)
			}
		}
	})
}

// Somebody has given up waiting, and nobody else wants a connection.
func TestSlowHandlerInPoolWithoutQueue(t *testing.T) {
	withPool(t, 2, func(a app) {
		impatient := func(ctx context.Context) {
			ctx, cancel := context.WithTimeout(ctx, brief)
			defer cancel()
			a.blocked(ctx)
		}
		if took, gaveWay := a.handle(sleeps(3*patience), a.blocked, impatient); gaveWay {
			a.Errorf("the handler gave way after %v", took)
		}
	})
}

func TestField(t *testing.T) {
	type inner struct{ mu sync.Mutex }
	type outer struct {
		*inner
		some, none *inner
		locker     sync.Locker
	}
	o := &outer{some: new(inner), locker: new(sync.Mutex)}
	for _, c := range []struct {
		names []string
		want  *sync.Mutex
	}{
		{[]string{"some", "mu"}, &o.some.mu},
		{[]string{"locker"}, o.locker.(*sync.Mutex)},
		{[]string{"some"}, nil},
		{[]string{"none", "mu"}, nil},
		{[]string{"renamed", "mu"}, nil},
		{[]string{"mu"}, nil},
	} {
		if got := Pointer[sync.Mutex](Field(reflect.ValueOf(o), c.names...)); got != c.want {
			t.Errorf("%v: got %p, want %p", c.names, got, c.want)
		}
	}
}
