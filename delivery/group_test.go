package delivery

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// TestGroup lets callers come back as soon as their messages are accepted. Each message is in one
// transaction, and those that run at the same time have about equally many.
func TestGroup(t *testing.T) {
	const callers, rounds = 64, 50
	for writers, share := range map[int]int{1: callers, 2: callers / 2} {
		synctest.Test(t, func(t *testing.T) {
			g := group{maxWriters: writers}
			var accepted, running, most atomic.Int64
			var transactions atomic.Int64
			serve := func() {
				for end := false; !end; end = g.leave() {
					taken := g.take()
					most.Store(max(most.Load(), running.Add(1)))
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
			if mean := callers * rounds / int(transactions.Load()); most.Load() != int64(writers) || mean > share || mean < share*3/4 {
				t.Errorf("%d writers: %d transactions ran at once, with %d messages on average, want %d", writers, most.Load(), mean, share)
			}
		})
	}
}
