package store

import (
	"context"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/semaphore"
)

// memoryBudget bounds the total bytes of the result pages that are being read from the archive or written to peers.
// An eighth of it is set aside for small pages, so that they do not queue behind large ones whose peers read slowly.
type memoryBudget struct {
	small, large *pool
	searches     *pool // a pool of size 0, used only to limit each peer to one archive search at a time
}

// A page counts as small if at least minSmallPagesPerPool pages of its size fit into the small pool.
const minSmallPagesPerPool = 32

func newMemoryBudget(bytes int64) memoryBudget {
	return memoryBudget{small: newPool(bytes / 8), large: newPool(bytes - bytes/8), searches: newPool(0)}
}

// A reservation is the part of the memoryBudget that one request holds.
type reservation struct {
	memory       memoryBudget
	peer         peer.ID
	maxPageBytes int64  // most bytes of messages that the peer accepts in a page
	releaseHeld  func() // returns the reserved bytes to their pool; nil if none are reserved
}

// beginSearch waits until no other request of the peer is searching the archive, because a search for a rare topic can
// take long. The caller calls end after its own search. A nil reservation does not wait.
func (r *reservation) beginSearch(ctx context.Context) (end func(), err error) {
	if r == nil {
		return func() {}, nil
	}
	return r.memory.searches.acquire(ctx, r.peer, 0)
}

// resize releases the memory that r holds, and waits until it can reserve the given number of bytes.
func (r *reservation) resize(ctx context.Context, bytes int64) (err error) {
	r.release()
	small := r.memory.small
	switch {
	case bytes > small.size/minSmallPagesPerPool:
		r.releaseHeld, err = r.memory.large.acquire(ctx, r.peer, bytes)
	case bytes > 0:
		r.releaseHeld, err = small.acquire(ctx, r.peer, bytes)
	}
	return err
}

func (r *reservation) release() {
	if r.releaseHeld != nil {
		r.releaseHeld()
		r.releaseHeld = nil
	}
}

// A pool is a number of bytes from which requests reserve memory. The requests of one peer take turns, so that no peer
// can take the whole pool with many requests. A turn lasts while its request waits for the bytes or holds them.
type pool struct {
	size  int64
	bytes *semaphore.Weighted

	mu    sync.Mutex
	turns map[peer.ID]chan struct{} // the current turn of each peer; the channel is closed when the turn ends
}

func newPool(size int64) *pool {
	return &pool{size: size, bytes: semaphore.NewWeighted(size), turns: make(map[peer.ID]chan struct{})}
}

// acquire waits until no other request of the peer has a turn. It then reserves the given number of bytes, or the whole
// pool if that is less.
func (p *pool) acquire(ctx context.Context, id peer.ID, bytes int64) (release func(), err error) {
	for otherTurn := p.tryBeginTurn(id); otherTurn != nil; otherTurn = p.tryBeginTurn(id) {
		select {
		case <-otherTurn:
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

// tryBeginTurn begins a turn for the peer and returns nil. If another request has the peer's turn, it instead returns
// a channel that is closed when that turn ends.
func (p *pool) tryBeginTurn(id peer.ID) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	otherTurn := p.turns[id]
	if otherTurn == nil {
		p.turns[id] = make(chan struct{})
	}
	return otherTurn
}

func (p *pool) endTurn(id peer.ID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.turns[id])
	delete(p.turns, id)
}
