package perpool

import (
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"
	"sync"
	"time"
)

// No pool tells who waits for a connection, but the goroutine profile does. A handler has a profiler label, which
// the goroutines that it starts inherit. It is in the queue if one of them is in one of these functions.
var acquirers = []string{"\tdatabase/sql.(*DB).conn+", "/pgxpool.(*Pool).Acquire+"}

// ours are on the stacks of the waiters that are not the application's. A label does not tell, because a goroutine
// may outlive the handler that has started it.
var ours = []string{"/delivery.await[", "/perpool.SQL.StandsStill+", watcher}

// watcher is on the stack of a handler's own goroutine.
const watcher = "/perpool.(*Watch[...]).watch+"

// reuse is how long a profile serves, for each goroutine of the process: about five times what it costs.
const reuse = 50 * time.Microsecond

// queue is the goroutines that wait for a connection. The zero value is ready, and safe for concurrent use.
type queue struct {
	mu      sync.Mutex
	stacks  []string  // of the last profile, each with its labels
	locked  bool      // somebody may have been waiting for a lock
	taken   time.Time // of that profile
	expires time.Time
}

// place says which goroutine of a handler is in the queue.
type place int

const (
	absent  place = iota
	started       // one that it has started, and need not wait for
	own
)

// waiters is what a profile shows of a handler and the application.
type waiters struct {
	place  place // of the handler
	locked bool  // a goroutine is in one of Watch.LockWaits, or there are none
	queued bool  // the application waits for a connection, of this pool or another
}

// find looks for the handler with a label. Unless fresh is set, a recent profile may answer. One that is
// older than maxAge finds nobody: it may show the handler's transaction waiting for the connection that it now has.
func (q *queue) find(label string, lockWaits []string, maxAge time.Duration, fresh bool) (found waiters) {
	since := time.Now().Add(-maxAge)
	q.mu.Lock()
	defer q.mu.Unlock()
	if fresh || !time.Now().Before(q.expires) {
		q.taken = time.Now()
		var profile strings.Builder
		_ = pprof.Lookup("goroutine").WriteTo(&profile, 1) // a Builder does not fail
		all := profile.String()
		q.stacks = slices.DeleteFunc(strings.Split(all, "\n\n"), func(stack string) bool { return !mentions(stack, acquirers) })
		q.locked = len(lockWaits) == 0 || mentions(all, lockWaits)
		q.expires = time.Now().Add(time.Duration(runtime.NumGoroutine()) * reuse)
	}
	if q.taken.Before(since) {
		return found
	}
	found.locked = q.locked
	for _, stack := range q.stacks {
		switch {
		case !strings.Contains(stack, label):
			found.queued = found.queued || !mentions(stack, ours)
		case strings.Contains(stack, watcher):
			found.place = own
		default:
			found.place = max(found.place, started)
		}
	}
	return found
}

func mentions(stacks string, functions []string) bool {
	return slices.ContainsFunc(functions, func(name string) bool { return strings.Contains(stacks, name) })
}
