package p2p

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/message"
)

const (
	// maxFailures is how often the transfer of one message from one peer may fail before
	// the peer is not asked for it until the pause is over.
	maxFailures = 3
	// storePause is how long after the first failure with a peer's messages those are asked for
	// again. It doubles while transfers keep failing.
	storePause = 5 * time.Second
	// refusingPeers is the number of peers with remembered refusals. Those of the peer that
	// was longest not heard of are dropped first.
	refusingPeers = 32
)

// ledger remembers which messages are pending, so that no other peer is asked for them, and
// which were refused. It is safe for concurrent use.
type ledger struct {
	slots chan struct{} // one for each pending message: their bound
	most  int           // refusals of one peer
	ttl   time.Duration // of refusals
	now   func() time.Time

	mu       sync.Mutex
	pending  map[message.Hash]*claim
	refusals *simplelru.LRU[peer.ID, refusals]
}

// claim is a pending message: a peer was asked for it, and it is not stored yet.
type claim struct {
	from     peer.ID
	session  *Report // of the session that asked for it
	accepted bool    // given to Store.Accept: the session does not release it any more
}

// peerCopy is a message as one peer has it. A refusal counts for that copy alone, because it
// may be due to fields that the hash does not cover: no peer may keep another's copy out.
type peerCopy struct {
	peer peer.ID
	hash message.Hash
}

// refusals are the refused copies of one peer. If there are as many as Options.Refusals, the
// peer is asked for nothing new until all of them expire together. To replace the oldest
// would mean to ask for all of them in turn, for ever.
type refusals struct {
	until  time.Time
	copies map[message.Hash]refusal

	retry time.Time     // when the copies whose transfer failed are forgotten; zero: there are none
	pause time.Duration // that led to the last retry
}

// refusal is a copy that was refused, or whose transfer failed.
type refusal struct {
	failures uint8
	final    bool // refused

	foreign   bool  // refused for its topic, in a session that could not leave that out
	timestamp int64 // of a foreign copy
}

func newLedger(o Options) *ledger {
	refusals, err := simplelru.NewLRU[peer.ID, refusals](refusingPeers, nil)
	if err != nil { // only for a size below 1
		panic(err)
	}
	return &ledger{
		slots: make(chan struct{}, o.Pending), most: o.Refusals, ttl: o.RefusalTTL, now: o.Now,
		pending: make(map[message.Hash]*claim), refusals: refusals,
	}
}

// status says whether a peer may be asked for a message.
type status uint8

const (
	wanted  status = iota
	pending        // another session has asked for it
	refused        // it would be refused again
	failing        // not now: it failed too often, or too many of the peer's messages were refused
)

func (l *ledger) status(c peerCopy) status {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.statusLocked(c)
}

func (l *ledger) statusLocked(c peerCopy) status {
	if _, ok := l.pending[c.hash]; ok {
		return pending
	}
	copies := l.refusalsOf(c.peer).copies
	r, known := copies[c.hash]
	switch {
	case r.final:
		return refused
	case r.failures >= maxFailures, !known && len(copies) >= l.most:
		return failing
	}
	return wanted
}

// refusalsOf returns the refusals of a peer that have not expired. The caller holds l.mu.
func (l *ledger) refusalsOf(p peer.ID) refusals {
	of, ok := l.refusals.Get(p)
	if !ok || !l.now().Before(of.until) {
		return refusals{}
	}
	if !of.retry.IsZero() && !l.now().Before(of.retry) {
		maps.DeleteFunc(of.copies, func(_ message.Hash, r refusal) bool { return !r.final })
		of.retry = time.Time{}
		l.refusals.Add(p, of)
	}
	return of
}

// claim marks a wanted message as pending. With wait it blocks until there is room, or ctx
// ends. It returns false if there is no room, or if the status is another.
func (l *ledger) claim(ctx context.Context, c peerCopy, session *Report, wait bool) (status, bool) {
	select {
	case l.slots <- struct{}{}:
	default:
		if !wait {
			return wanted, false
		}
		select {
		case l.slots <- struct{}{}:
		case <-ctx.Done():
			return wanted, false
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.statusLocked(c); s != wanted {
		<-l.slots
		return s, false
	}
	l.pending[c.hash] = &claim{from: c.peer, session: session}
	return wanted, true
}

// markAccepted notes that a pending message is given to Store.Accept.
func (l *ledger) markAccepted(h message.Hash) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c := l.pending[h]; c != nil {
		c.accepted = true
	}
}

// settle removes an accepted message from the pending ones, and returns its claim; nil if
// there is none.
func (l *ledger) settle(h message.Hash) *claim {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.pending[h]
	if c == nil || !c.accepted {
		return nil
	}
	delete(l.pending, h)
	<-l.slots
	return c
}

// release removes the messages from the pending ones that a session has asked for and not
// given to Store.Accept.
func (l *ledger) release(session *Report, ids []message.Hash) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, h := range ids {
		if c := l.pending[h]; c != nil && c.session == session && !c.accepted {
			delete(l.pending, h)
			<-l.slots
		}
	}
}

// refuse remembers that a copy was refused.
func (l *ledger) refuse(c peerCopy) { l.note(c, refusal{final: true}) }

// postpone remembers that this node's store or the peer's failed on a copy, which may soon be over.
func (l *ledger) postpone(c peerCopy) { l.note(c, refusal{}) }

// refuseForeign remembers that a copy was refused for its topic. See sweep.
func (l *ledger) refuseForeign(c peerCopy, timestamp int64) {
	l.note(c, refusal{final: true, foreign: true, timestamp: timestamp})
}

func (l *ledger) note(c peerCopy, why refusal) {
	l.mu.Lock()
	defer l.mu.Unlock()
	of := l.refusalsOf(c.peer)
	r, known := of.copies[c.hash]
	if !known && len(of.copies) >= l.most {
		return // the peer is not asked for it either
	}
	if of.copies == nil {
		of = refusals{until: l.now().Add(l.ttl), copies: make(map[message.Hash]refusal)}
	}
	if !why.final && of.retry.IsZero() {
		of.pause = max(storePause, 2*of.pause)
		of.retry = l.now().Add(of.pause)
	}
	why.failures = min(r.failures+1, maxFailures)
	of.copies[c.hash] = why
	l.refusals.Add(c.peer, of)
}

// isFull reports whether a peer has so many refusals that it is asked for nothing new.
func (l *ledger) isFull(p peer.ID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.refusalsOf(p).copies) >= l.most
}

// keepForeign forgets a peer's foreign copies outside a range, and returns the timestamps of the others.
func (l *ledger) keepForeign(p peer.ID, from, to int64) (kept []int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	copies := l.refusalsOf(p).copies
	for h, r := range copies {
		switch {
		case !r.foreign:
		case r.timestamp < from || r.timestamp >= to:
			delete(copies, h)
		default:
			kept = append(kept, r.timestamp)
		}
	}
	return kept
}

func (l *ledger) clearRefusals() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.refusals.Purge()
}

// accepted returns how many messages were given to Store.Accept and are still pending: those
// of one session, or all if session is nil.
func (l *ledger) accepted(session *Report) (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.pending {
		if c.accepted && (session == nil || c.session == session) {
			n++
		}
	}
	return n
}
