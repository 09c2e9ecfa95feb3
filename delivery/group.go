package delivery

import (
	"runtime"
	"slices"
	"sync"
)

const (
	maxGroupSize = 1024 // messages in one transaction
	minGroupSize = 16   // fewer waiting messages are not worth a second concurrent transaction
	maxYields    = 500  // how often take may call runtime.Gosched while it waits for more messages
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
func (g *group) join(requests []*acceptRequest) (mustStartWriter bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.waiting = append(g.waiting, requests...)
	mustStartWriter = len(g.waiting) > 0 && g.activeWriters == 0 ||
		len(g.waiting) >= minGroupSize && g.activeWriters < g.maxWriters
	if mustStartWriter {
		g.activeWriters++
	}
	return mustStartWriter
}

// leave deregisters the calling writer if it is no longer needed, and reports whether it has done so.
func (g *group) leave() (mustExit bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	mustExit = len(g.waiting) == 0 || len(g.waiting) < minGroupSize && g.activeWriters > 1
	if mustExit {
		g.activeWriters--
	}
	return mustExit
}

// take removes and returns the waiting messages for one transaction. It first yields the processor for as long as more
// messages keep arriving. A caller of Accept often sends its next message as soon as the last one is stored, so take
// also waits, for about 40 µs at most, until there are as many messages as the last transaction's share.
func (g *group) take() []*acceptRequest {
	g.mu.Lock()
	defer g.mu.Unlock()
	waitingBefore, yields := 0, 0
	for waitingBefore < min(len(g.waiting), maxGroupSize) || len(g.waiting) < g.share() && yields < maxYields {
		waitingBefore = len(g.waiting)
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

// share returns how many messages one transaction may take: lastTotal, divided among the active writers.
func (g *group) share() int { return (g.lastTotal + g.activeWriters - 1) / g.activeWriters }

// finish notes the end of a transaction that took n messages.
func (g *group) finish(n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.taken -= n
}

// drop removes the request a from the waiting messages. It does nothing if a transaction has already taken a.
func (g *group) drop(a *acceptRequest) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.waiting = slices.DeleteFunc(g.waiting, func(w *acceptRequest) bool { return w == a })
}
