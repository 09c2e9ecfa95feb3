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

// watcher is on the stack of a handler's own goroutine.
const watcher = "/perpool.(*Watch[...]).watch+"

// reuse is how long a profile serves, for each goroutine of the process: about five times what it costs.
const reuse = 50 * time.Microsecond

// queue is the goroutines that wait for a connection. The zero value is ready, and safe for concurrent use.
type queue struct {
	mu      sync.Mutex
	stacks  []string  // of the last profile, each with its labels; none if nobody was waiting for a lock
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

// find returns the place of the handler with a label. Unless fresh is set, a recent profile may answer. One that is
// older than maxAge finds nobody: it may show the handler's transaction waiting for the connection that it now has.
// Neither does one in which no goroutine is in any of lockWaits, unless that is empty.
func (q *queue) find(label string, lockWaits []string, maxAge time.Duration, fresh bool) place {
	since := time.Now().Add(-maxAge)
	q.mu.Lock()
	defer q.mu.Unlock()
	if fresh || !time.Now().Before(q.expires) {
		q.taken = time.Now()
		var profile strings.Builder
		_ = pprof.Lookup("goroutine").WriteTo(&profile, 1) // a Builder does not fail
		if q.stacks = nil; len(lockWaits) == 0 || mentions(profile.String(), lockWaits) {
			q.stacks = slices.DeleteFunc(strings.Split(profile.String(), "\n\n"), func(stack string) bool {
				return !mentions(stack, acquirers)
			})
		}
		q.expires = time.Now().Add(time.Duration(runtime.NumGoroutine()) * reuse)
	}
	if q.taken.Before(since) {
		return absent
	}
	found := absent
	for _, stack := range q.stacks {
		if !strings.Contains(stack, label) {
			continue
		}
		if found = started; strings.Contains(stack, watcher) {
			return own
		}
	}
	return found
}

func mentions(stacks string, functions []string) bool {
	return slices.ContainsFunc(functions, func(name string) bool { return strings.Contains(stacks, name) })
}
