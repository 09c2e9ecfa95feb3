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

// statements are the functions in which a goroutine waits for the answer to a statement. Waiting for a notification
// is not among them, because that need never end.
var statements = []string{
	"\tdatabase/sql.withLock+", "\tdatabase/sql.(*Rows).nextLocked+",
	"/pgconn.(*ResultReader).", "/pgconn.(*MultiResultReader).", "/pgconn.(*Pipeline).",
}

// ours are on the stacks of the waiters that are not the application's.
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
	idle    bool      // the application was in the queue, and no statement was running
	taken   time.Time // of that profile
	expires time.Time
}

// place says which goroutine of a handler is in the queue.
type place int

const (
	absent  place = iota
	started       // one that it has started, and need not wait for
	own
	circular // its own, and those who have the other connections seem to be in the queue too
)

// find returns the place of the handler with a label. Unless fresh is set, a recent profile may answer. One that is
// older than maxAge finds nobody: it may show the handler's transaction waiting for the connection that it now has.
// Neither does one in which no goroutine is in any of lockWaits, unless that is empty or the place is circular.
// Connections that are only held for a while look circular too, so that answer needs wary.
func (q *queue) find(label string, lockWaits []string, maxAge time.Duration, fresh, wary bool) place {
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
		q.idle = !mentions(all, statements) && slices.ContainsFunc(q.stacks, func(stack string) bool { return !mentions(stack, ours) })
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
			found = own
			break
		}
	}
	switch {
	case found == own && wary && q.idle:
		return circular
	case !q.locked:
		return absent
	}
	return found
}

func mentions(stacks string, functions []string) bool {
	return slices.ContainsFunc(functions, func(name string) bool { return strings.Contains(stacks, name) })
}
