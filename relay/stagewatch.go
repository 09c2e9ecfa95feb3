package relay

import (
	"context"
	"sync"
	"time"

	"github.com/msgpath/msgpath/internal/caller"
)

// stageTime is how long the stages may hold up a stop with one message, until their context ends.
const stageTime = 5 * time.Second

// A stageWatch tells stages that hang from those that are only slow.
type stageWatch struct {
	mu      sync.Mutex
	running int       // messages in the stages
	moved   time.Time // when a message last entered them
}

func (w *stageWatch) enter() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.running++
	w.moved = time.Now()
}

func (w *stageWatch) exit() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.running--
}

// busyFor returns how long the stages have had their present message, 0 if they have none.
func (w *stageWatch) busyFor() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.running == 0 {
		return 0
	}
	return time.Since(w.moved)
}

// cancelIfHung calls cancel if one message takes stageTime, counted from now at the earliest. It returns then, or
// when finished is closed.
func (w *stageWatch) cancelIfHung(finished <-chan struct{}, cancel context.CancelFunc) {
	for left := stageTime; left > 0; left = stageTime - w.busyFor() {
		select {
		case <-finished:
			return
		case <-time.After(left):
		}
	}
	cancel()
}

// A handlerContext is what a topic's handler gives to the store and the stages.
type handlerContext struct {
	ctx    context.Context
	cancel context.CancelFunc
}

// handlerContextOf returns the context for the handler of a topic. It outlasts Leave, because a store may still
// use it. A topic that is joined again gets the same one, or r.ctx would collect them. The caller holds r.joining.
func (r *Relay) handlerContextOf(name string) handlerContext {
	h, ok := r.handlerContexts[name]
	if !ok {
		h.ctx, h.cancel = context.WithCancel(caller.Handler.Mark(r.ctx))
		r.handlerContexts[name] = h
	}
	return h
}
