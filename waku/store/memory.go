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
	small, large *pool
	scans        *pool // lends no bytes, only each peer's turn
}

// smallPages is how many of the largest small pages fit into their pool.
const smallPages = 32

func newMemory(bytes int64) memory {
	return memory{small: newPool(bytes / 8), large: newPool(bytes - bytes/8), scans: newPool(0)}
}

// A reservation is the memory of one request.
type reservation struct {
	memory memory
	peer   peer.ID
	limit  int64  // bytes of a page that the peer reads
	undo   func() // nil: nothing is held
}

// scan waits until no other request of the peer searches the archive: a search for a rare topic can
// take long. A nil reservation does not wait.
func (r *reservation) scan(ctx context.Context) (end func(), err error) {
	if r == nil {
		return func() {}, nil
	}
	return r.memory.scans.take(ctx, r.peer, 0)
}

// resize releases what r holds and waits for bytes.
func (r *reservation) resize(ctx context.Context, bytes int64) (err error) {
	r.release()
	switch small := r.memory.small; {
	case bytes > small.size/smallPages:
		r.undo, err = r.memory.large.take(ctx, r.peer, bytes)
	case bytes > 0:
		r.undo, err = small.take(ctx, r.peer, bytes)
	}
	return err
}

func (r *reservation) release() {
	if r.undo != nil {
		r.undo()
		r.undo = nil
	}
}

// A pool lends memory to one page of each peer at a time, so that no peer can take all of it.
type pool struct {
	size  int64
	bytes *semaphore.Weighted

	mu    sync.Mutex
	turns map[peer.ID]chan struct{} // of the peers that have or await memory; closed at the end of the turn
}

func newPool(size int64) *pool {
	return &pool{size: size, bytes: semaphore.NewWeighted(size), turns: make(map[peer.ID]chan struct{})}
}

// take waits for bytes, or for the whole pool if that is less.
func (p *pool) take(ctx context.Context, id peer.ID, bytes int64) (release func(), err error) {
	for other := p.beginTurn(id); other != nil; other = p.beginTurn(id) {
		select {
		case <-other:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	bytes = min(bytes, p.size)
	if err := p.bytes.Acquire(ctx, bytes); err != nil {
		p.endTurn(id)
		return nil, err
	}
	return func() {
		p.bytes.Release(bytes)
		p.endTurn(id)
	}, nil
}

// beginTurn returns nil if a turn of the peer has begun, or else the turn that is in its way.
func (p *pool) beginTurn(id peer.ID) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	other := p.turns[id]
	if other == nil {
		p.turns[id] = make(chan struct{})
	}
	return other
}

func (p *pool) endTurn(id peer.ID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.turns[id])
	delete(p.turns, id)
}
