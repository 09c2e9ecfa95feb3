package store

import (
	"context"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/semaphore"
)

// memory bounds the bytes of the pages that are being read or written. An eighth is for small pages,
// so that they do not queue behind large ones whose peers read slowly.
type memory struct {
	small, large pool

	mu    sync.Mutex
	turns map[peer.ID]chan struct{} // of the peers that have or await a large page; closed when it is released
}

type pool struct {
	*semaphore.Weighted
	size int64
}

// smallPages is how many of the largest small pages fit into their pool.
const smallPages = 32

func newMemory(bytes int64) *memory {
	small := bytes / 8
	return &memory{
		small: pool{semaphore.NewWeighted(small), small},
		large: pool{semaphore.NewWeighted(bytes - small), bytes - small},
		turns: make(map[peer.ID]chan struct{}),
	}
}

// A reservation is the memory of one request.
type reservation struct {
	memory *memory
	peer   peer.ID
	undo   func() // nil: nothing is held
}

// resize releases what r holds and waits for bytes. A page that is larger than its pool waits for
// all of it.
func (r *reservation) resize(ctx context.Context, bytes int64) (err error) {
	r.release()
	if bytes == 0 {
		return nil
	}
	from, endTurn := r.memory.small, func() {}
	if bytes > from.size/smallPages {
		from = r.memory.large
		if endTurn, err = r.memory.awaitTurn(ctx, r.peer); err != nil {
			return err
		}
	}
	bytes = min(bytes, from.size)
	if err := from.Acquire(ctx, bytes); err != nil {
		endTurn()
		return err
	}
	r.undo = func() { from.Release(bytes); endTurn() }
	return nil
}

func (r *reservation) release() {
	if r.undo != nil {
		r.undo()
		r.undo = nil
	}
}

// awaitTurn waits until p has no other large page, so that one peer cannot take the whole pool.
func (m *memory) awaitTurn(ctx context.Context, p peer.ID) (end func(), err error) {
	for {
		m.mu.Lock()
		turn, taken := m.turns[p]
		if !taken {
			turn = make(chan struct{})
			m.turns[p] = turn
		}
		m.mu.Unlock()
		if !taken {
			return func() {
				m.mu.Lock()
				defer m.mu.Unlock()
				delete(m.turns, p)
				close(turn)
			}, nil
		}
		select {
		case <-turn:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
