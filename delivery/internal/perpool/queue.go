package perpool

import (
	"context"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// No pool tells who waits for a connection, but the goroutine profile does. A handler has a profiler label, which
// the goroutines that it starts inherit. It is in the queue if one of them is in a function that takes a connection.
const labelKey = "delivery_handler"

var acquirers = []string{"\tdatabase/sql.(*DB).conn+", "/pgxpool.(*Pool).Acquire+"}

var handlers atomic.Uint32

// newLabel returns a label for a handler. Labels recur, because a continuous profiler keeps a series for each. At
// worst, a handler then gives way together with another.
func newLabel() string { return strconv.Itoa(int(handlers.Add(1) % 100)) }

// labelled calls f with a label on its goroutine.
func labelled(ctx context.Context, label string, f func()) {
	pprof.Do(ctx, pprof.Labels(labelKey, label), func(context.Context) { f() })
}

// queue is the goroutines that wait for a connection. The zero value is ready, and safe for concurrent use.
type queue struct {
	mu      sync.Mutex
	stacks  []string  // of the last profile, each with its labels
	expires time.Time // of that profile
}

// place says which goroutine of a handler is in the queue.
type place int

const (
	absent  place = iota
	started       // one that it has started, and need not wait for
	own
)

// find returns the place of the handler with a label. A profile takes longer the more goroutines there are, so
// unless fresh is set, it is reused for ten times as long as it took.
func (q *queue) find(label string, fresh bool) place {
	q.mu.Lock()
	defer q.mu.Unlock()
	if began := time.Now(); fresh || !began.Before(q.expires) {
		var profile strings.Builder
		_ = pprof.Lookup("goroutine").WriteTo(&profile, 1) // a Builder does not fail
		q.stacks = slices.DeleteFunc(strings.Split(profile.String(), "\n\n"), func(stack string) bool {
			return !slices.ContainsFunc(acquirers, func(name string) bool { return strings.Contains(stack, name) })
		})
		q.expires = time.Now().Add(10 * time.Since(began))
	}
	found := absent
	for _, stack := range q.stacks {
		if !strings.Contains(stack, `"`+labelKey+`":"`+label+`"`) {
			continue
		}
		if found = started; strings.Contains(stack, "/perpool.labelled+") {
			return own
		}
	}
	return found
}
