package delivery

import (
	"runtime"
	"slices"
	"sync"
)

const (
	maxGroupSize = 1024 // messages in one transaction
	minGroupSize = 16   // fewer waiting messages are not worth a second concurrent transaction
	maxYields    = 500  // runtime.Gosched calls for which take waits for a full share
)

// group implements group commit for Accept: it holds the messages that wait for a transaction. The more messages
// share a transaction, the less each costs. A writer is a goroutine that stores them, one transaction after another.
type group struct {
	maxWriters int

	mu            sync.Mutex
	waiting       []*acceptRequest
	activeWriters int
	taken         int // messages in the writers' current transactions
	lastTotal     int // len(waiting) + taken at the last call of take
}

// join adds requests, and reports whether the caller must start another writer.
func (g *group) join(requests []*acceptRequest) (start bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.waiting = append(g.waiting, requests...)
	start = len(g.waiting) > 0 && g.activeWriters == 0 ||
		len(g.waiting) >= minGroupSize && g.activeWriters < g.maxWriters
	if start {
		g.activeWriters++
	}
	return start
}

// leave reports whether the calling writer is no longer needed, in which case it must exit.
func (g *group) leave() (end bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	end = len(g.waiting) == 0 || len(g.waiting) < minGroupSize && g.activeWriters > 1
	if end {
		g.activeWriters--
	}
	return end
}

// take returns a transaction's share of the waiting messages. It first yields to callers that are about to join.
// A caller often sends its next message as soon as the last one is accepted, so take waits until the share
// is as large as it was in the last transaction, for some 40 µs at most.
func (g *group) take() []*acceptRequest {
	g.mu.Lock()
	defer g.mu.Unlock()
	joined, yields := 0, 0
	for joined < min(len(g.waiting), maxGroupSize) || len(g.waiting) < g.share() && yields < maxYields {
		joined = len(g.waiting)
		g.mu.Unlock()
		runtime.Gosched()
		g.mu.Lock()
		yields++
	}
	g.lastTotal = len(g.waiting) + g.taken
	n := min(len(g.waiting), g.share(), maxGroupSize)
	taken := slices.Clone(g.waiting[:n])
	g.waiting = slices.Delete(g.waiting, 0, n)
	g.taken += n
	return taken
}

// share returns how many messages a transaction takes: lastTotal, divided among the active writers.
func (g *group) share() int { return (g.lastTotal + g.activeWriters - 1) / g.activeWriters }

// finish notes the end of a transaction that took n messages.
func (g *group) finish(n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.taken -= n
}

// drop takes a out of the group, unless a transaction has it already.
func (g *group) drop(a *acceptRequest) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.waiting = slices.DeleteFunc(g.waiting, func(w *acceptRequest) bool { return w == a })
}
