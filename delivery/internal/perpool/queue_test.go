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

// exhausted returns another pool, whose only connection is in use until the end of the test.
func (a app) exhausted() app {
	db := sql.OpenDB(idle{})
	a.Cleanup(func() { _ = db.Close() })
	db.SetMaxOpenConns(1)
	other := app{a.T, db, &Watch[*sql.Conn]{Shared: new(Shared), Pool: func() Pool { return SQL{db} }}}
	go other.use(a.Context(), 24*time.Hour)
	synctest.Wait()
	return other
}

// inRun returns a request that reads through a pool from a Run that works on that of a.
func (a app) inRun(read func(context.Context)) func(context.Context) {
	return func(ctx context.Context) {
		run, end := context.WithCancel(a.Context()) // without the handler's label
		context.AfterFunc(ctx, end)
		run = handling.Run(run)
		a.watch.Serve(run)
		pprof.SetGoroutineLabels(run)
		read(run)
	}
}

// claims stands for two calls of a Run's workers.
func (a app) claims(ctx context.Context) {
	for range 2 {
		go claim(ctx, a)
	}
}

func claim(ctx context.Context, a app) { _ = a.reads(ctx) }

func init() { ours = append(ours, "/perpool.claim+") }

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
		for _, requests := range [][]func(context.Context){{slow, other.nested}, {slow, other.nested, a.inRun(a.claims)}} {
			a.watch.slack.Store(int64(patience))
			for try, want := range []bool{true, true, false} {
				if _, gaveWay := a.handle(a.reads, requests...); gaveWay != want {
					a.Errorf("beside %d requests, try %d gave way: %v", len(requests), try, gaveWay)
				}
			}
		}
	})
}

// Those who wait for another pool explain nobody in the queue of this one.
func TestNestedQueriesBesideAnotherPool(t *testing.T) {
	for name, handle := range map[string]func(a, other app) (time.Duration, bool){
		"its workers": func(a, other app) (time.Duration, bool) {
			return a.handle(a.reads, a.nested, other.inRun(other.claims))
		},
		"a goroutine of the handler": func(a, other app) (time.Duration, bool) {
			return a.handle(func(ctx context.Context) error { go other.reads(ctx); return a.reads(ctx) }, a.nested)
		},
		"another handler": func(a, other app) (time.Duration, bool) {
			return a.handle(a.reads, a.nested, a.inRun(func(ctx context.Context) {
				marked := handling.Mark(handling.Label(ctx), handling.Transaction{})
				_ = other.watch.Handler(marked, func(*sql.Conn) error { return other.reads(ctx) })(nil)
			}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withoutLocks(t, func(a app) {
				other := a.exhausted()
				for try := range 3 {
					if took, _ := handle(a, other); took != detection {
						a.Errorf("deadlock %d lasted %v", try, took)
					}
				}
			})
		})
	}
}

// The handler waits for a loader, which is not always in the queue: it gives up, rests and tries again.
func TestWaiterThatRests(t *testing.T) {
	withPool(t, 2, func(a app) {
		loader := func(ctx context.Context) {
			for ctx.Err() == nil {
				try, cancel := context.WithTimeout(ctx, patience/2)
				_ = a.reads(try)
				cancel()
				_ = sleeps(3 * brief)(ctx)
			}
		}
		if took, gaveWay := a.handle(sleeps(time.Hour), a.blocked, loader); !gaveWay || took > patience+4*brief {
			a.Errorf("the deadlock lasted %v, and the handler gave way: %v", took, gaveWay)
		}
	})
}

func TestRunsAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Shared
		ctx, end := context.WithCancel(t.Context())
		defer end()
		run := handling.Run(ctx)
		s.Serve(run)
		for _, want := range []bool{true, false} {
			if synctest.Wait(); s.serves(handling.RunLabel(run)) != want {
				t.Errorf("with the error %v, the Run is known: %v", run.Err(), !want)
			}
			end()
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
	o := &outer{inner: nil, some: new(inner), none: nil, locker: new(sync.Mutex)}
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
