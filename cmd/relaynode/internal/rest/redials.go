package rest

import (
	"context"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// redialTime is how long a peer that a request has added is dialed in vain. No route removes a peer,
// so there has to be an end. nwaku gives up after five attempts, which take nearly as long.
const redialTime = 3 * time.Hour

// redials runs one goroutine for each peer that a request has added.
type redials struct {
	mu      sync.Mutex
	cancels map[peer.ID]context.CancelFunc
	stopped bool
	running sync.WaitGroup
}

// start calls keep in place of the peer's earlier one, which has fewer addresses or has given up.
func (r *redials) start(id peer.ID, keep func(context.Context)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.stopped {
		return
	}
	if cancel := r.cancels[id]; cancel != nil {
		cancel()
	}
	ctx, cancel := context.WithCancel(context.Background())
	r.cancels[id] = cancel
	r.running.Go(func() { keep(ctx) })
}

// stop ends all goroutines and waits for them.
func (r *redials) stop() {
	r.mu.Lock()
	r.stopped = true
	for _, cancel := range r.cancels {
		cancel()
	}
	r.mu.Unlock()
	r.running.Wait()
}
