package perpool

import (
	"runtime"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// No pool tells who waits for a connection, but the goroutine profile does. A handler has a profiler label, which
// the goroutines that it starts inherit. It is in the queue if one of them is in one of these functions.
var acquirers = []string{"\tdatabase/sql.(*DB).conn+", "/pgxpool.(*Pool).Acquire+"}

// ours are on the stacks of the waiters that are not the application's. A label does not tell, because a goroutine
// may outlive the handler that has started it.
var ours = []string{"/delivery.await[", "/delivery.(*Delivery[...]).Run.", watcher}

// prober is on the stacks of the waiters that Pool.Waiting leaves out.
const prober = "/perpool.SQL.StandsStill+"

// callers are on those of our stacks that have called the application's code, which may wait for any pool.
var callers = []string{"/delivery.(*workers[...]).prepareGuarded+", watcher}

// watcher is on the stack of a handler's own goroutine.
const watcher = "/perpool.(*Watch[...]).watch+"

// reuse is how long a profile serves, for each goroutine of the process: about five times what it costs.
const reuse = 50 * time.Microsecond

// queue is the goroutines that wait for a connection. The zero value is ready, and safe for concurrent use.
type queue struct {
	mu      sync.Mutex
	stacks  []string  // of the last profile, each with its labels
	length  int       // Pool.Waiting at its time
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
	queued bool  // the application waits for a connection of this pool
}

// find looks for the handler with a label. Unless fresh is set, a recent profile may answer. One that is
// older than maxAge finds nobody: it may show the handler's transaction waiting for the connection that it now has.
//
// A profile does not name the pool for which a goroutine waits. So the application's waiters count only if this
// pool's queue is longer than the pool's workers and the handler explain. The handler explains one waiter, without
// which it is not deadlocked here. Its further goroutines, other handlers and preparers explain none: if they waited
// for another pool, they would hide a nested query.
func (w *Watch[Tx]) find(label string, maxAge time.Duration, fresh bool) (found waiters) {
	q, since := &w.queue, time.Now().Add(-maxAge)
	q.mu.Lock()
	defer q.mu.Unlock()
	if fresh || !time.Now().Before(q.expires) {
		q.refresh(w.Pool(), w.LockWaits)
	}
	if q.taken.Before(since) {
		return found
	}
	found.locked = q.locked
	application, explained := false, 0
	for _, stack := range q.stacks {
		switch {
		case strings.Contains(stack, label):
			found.place = max(found.place, started)
			if strings.Contains(stack, watcher) {
				found.place = own
			}
		case !mentions(stack, ours):
			application = true
		case w.serves(stack) && !mentions(stack, callers):
			explained += goroutines(stack)
		}
	}
	if found.place != absent {
		explained++
	}
	found.queued = application && q.length > explained
	return found
}

// refresh takes a profile. The caller holds mu.
func (q *queue) refresh(pool Pool, lockWaits []string) {
	q.taken, q.length = time.Now(), pool.Waiting()
	var profile strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&profile, 1) // a Builder does not fail
	_, all, _ := strings.Cut(profile.String(), "\n")   // the heading
	q.stacks = slices.DeleteFunc(strings.Split(all, "\n\n"), func(stack string) bool {
		return !mentions(stack, acquirers) || strings.Contains(stack, prober)
	})
	q.locked = len(lockWaits) == 0 || mentions(all, lockWaits)
	q.expires = time.Now().Add(time.Duration(runtime.NumGoroutine()) * reuse)
}

// goroutines returns how many have a stack of a profile, which begins with that number.
func goroutines(stack string) int {
	number, _, _ := strings.Cut(stack, " ")
	n, _ := strconv.Atoi(number) // with 0, they are taken for the application's
	return n
}

func mentions(stacks string, functions []string) bool {
	return slices.ContainsFunc(functions, func(name string) bool { return strings.Contains(stacks, name) })
}
