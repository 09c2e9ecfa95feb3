package delivery

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Each caller submits its next message as soon as the last is accepted. Each message must be in one transaction, and
// concurrent transactions must get about equally many.
func TestGroupBalancesTransactions(t *testing.T) {
	const callers, rounds = 64, 50
	for writers, wantPerTx := range map[int]int{1: callers, 2: callers / 2} {
		synctest.Test(t, func(t *testing.T) {
			g := group{maxWriters: writers}
			var accepted, running, maxRunning atomic.Int64
			var transactions atomic.Int64
			serve := func() {
				for end := false; !end; end = g.leave() {
					taken := g.take()
					maxRunning.Store(max(maxRunning.Load(), running.Add(1)))
					time.Sleep(time.Millisecond) // the transaction
					running.Add(-1)
					g.finish(len(taken))
					transactions.Add(1)
					for _, a := range taken {
						accepted.Add(1)
						close(a.done)
					}
				}
			}
			for range callers {
				go func() {
					for range rounds {
						a := &acceptRequest{done: make(chan struct{})}
						if g.join([]*acceptRequest{a}) {
							go serve()
						}
						<-a.done
					}
				}()
			}
			time.Sleep(time.Second)
			synctest.Wait()
			if accepted.Load() != callers*rounds || g.activeWriters != 0 || g.taken != 0 || len(g.waiting) != 0 {
				t.Errorf("%d writers: %d messages were accepted, and the group is %+v", writers, accepted.Load(), &g)
			}
			if mean := callers * rounds / int(transactions.Load()); maxRunning.Load() != int64(writers) || mean > wantPerTx || mean < wantPerTx*3/4 {
				t.Errorf("%d writers: %d transactions ran at once, with %d messages on average, want %d", writers, maxRunning.Load(), mean, wantPerTx)
			}
		})
	}
}
