package deliverytest

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/delivery"
)

// scriptedDB is a database whose backlog takes the next value of a script every 15 s, and keeps the last.
type scriptedDB struct {
	delivery.Database[struct{}]
	began  time.Time
	script []backlog
}

func (s scriptedDB) Status(context.Context) ([]delivery.Status, error) {
	step := int(time.Since(s.began) / (15 * time.Second))
	b := s.script[min(step, len(s.script)-1)]
	return []delivery.Status{
		{Queue: delivery.Queue{ID: 1, Consumer: "shop"}, Pending: b.inbox},
		{Queue: delivery.Queue{ID: 2, Consumer: "shop", Outgoing: true}, Pending: b.outbox},
		{Queue: delivery.Queue{ID: 3, Consumer: "other"}, Pending: 9},
	}, nil
}

// Stuck returns a message of the inbox that backs off.
func (scriptedDB) Stuck(_ context.Context, queue int64, _ bool, _ int64, _ int) ([]delivery.Stuck, error) {
	if queue != 1 {
		return nil, nil
	}
	failed := delivery.Event{At: time.Now().Add(-time.Second), Attempt: 2, What: "failed", Reason: "broken"}
	return []delivery.Stuck{{ID: 7, Attempts: 2, Due: time.Now().Add(time.Minute), History: []delivery.Event{failed}}}, nil
}

// fatalRecorder records the message of Fatalf instead of failing the test.
type fatalRecorder struct {
	*testing.T
	failure string
}

func (f *fatalRecorder) Fatalf(format string, args ...any) {
	f.failure = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestWaitUntilDone(t *testing.T) {
	const report = `inbox: 1 pending, 0 dead
  message 7: 2 attempts, due in 1m0s; failed 2: broken, 1s ago
outbox: 1 pending, 0 dead`
	for _, c := range []struct {
		name    string
		script  []backlog
		took    time.Duration
		failure string
	}{
		{name: "slow", script: []backlog{{2, 0}, {1, 2}, {1, 1}, {0, 1}, {0, 0}}, took: time.Minute},
		{
			name: "stalled", script: []backlog{{2, 0}, {1, 1}}, took: 35 * time.Second,
			failure: "waited 20s until the backlog is less than {inbox:1 outbox:1}\n" + report,
		},
		{
			name: "growth is no progress", script: []backlog{{1, 0}, {1, 1}}, took: 20 * time.Second,
			failure: "waited 20s until the backlog is less than {inbox:1 outbox:0}\n" + report,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				test, began := &fatalRecorder{T: t}, time.Now()
				q := &queue[struct{}]{T: test, db: scriptedDB{began: began, script: c.script}, consumer: "shop"}
				var waiting sync.WaitGroup
				waiting.Go(q.waitUntilDone)
				waiting.Wait()
				if took := time.Since(began).Round(time.Second); took != c.took || test.failure != c.failure {
					t.Errorf("got %q after %v, want %q after %v", test.failure, took, c.failure, c.took)
				}
			})
		})
	}
}
