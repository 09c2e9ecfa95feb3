package p2p

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/time/rate"
)

// rememberedPeers is the number of peers in a roster. The peer that was longest not heard of
// is dropped first, and is new when it comes again.
const rememberedPeers = 1024

// roster remembers peers, and the running sessions. It is safe for concurrent use.
type roster struct {
	opts Options

	mu       sync.Mutex
	sessions map[sessionKey]*session // running; nil: it has no place, for which Options.Sessions is the bound
	peers    *simplelru.LRU[peer.ID, *knownPeer]
	voided   uint64 // see epoch
}

type sessionKey struct {
	peer peer.ID
	by   Side
}

type knownPeer struct {
	rate         *rate.Limiter
	shunnedUntil time.Time
	settlement   settlement
	sweeps       [sides]sweep
	shownAll     bool // whatever Store.Shown says
}

func newRoster(o Options) *roster {
	peers, err := simplelru.NewLRU[peer.ID, *knownPeer](rememberedPeers, nil)
	if err != nil { // only for a size below 1
		panic(err)
	}
	return &roster{opts: o, sessions: make(map[sessionKey]*session), peers: peers, voided: rand.Uint64()}
}

// known returns the entry of p, which it adds if need be. The caller holds r.mu.
func (r *roster) known(p peer.ID) *knownPeer {
	if k, ok := r.peers.Get(p); ok {
		return k
	}
	every := r.opts.PeerPeriod / time.Duration(r.opts.PeerRate)
	k := &knownPeer{rate: rate.NewLimiter(rate.Every(every), r.opts.PeerRate)}
	r.peers.Add(p, k)
	return k
}

// startSession registers a session that this side begins. Two at once with one peer are
// ErrBusy.
func (r *roster) startSession(p peer.ID) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	key := sessionKey{p, Began}
	if _, running := r.sessions[key]; running {
		return ErrBusy
	}
	r.sessions[key] = nil
	return nil
}

// acceptSession registers a stream that a peer opened for a session, or returns why it is
// declined. The session has no place until the peer has sent its first frame.
func (r *roster) acceptSession(p peer.ID) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	key, k := sessionKey{p, Answered}, r.known(p)
	switch _, running := r.sessions[key]; {
	case r.opts.Now().Before(k.shunnedUntil):
		return declined{}
	case running:
		return declined{"a session of yours is on"}
	case !k.rate.AllowN(r.opts.Now(), 1):
		return declined{fmt.Sprintf("more than %d sessions in %v", r.opts.PeerRate, r.opts.PeerPeriod)}
	}
	r.sessions[key] = nil
	return nil
}

// takePlace gives a place to a session that a peer began, or returns why the session is
// declined. When all places are taken, the newcomer replaces one of these sessions:
//   - any session from an address that has at least two places more than the newcomer's address;
//   - a session that has waited for its peer for as long as patience, if its address has no
//     fewer places than the newcomer's.
//
// So one address cannot take all places, however many identities it has.
func (r *roster) takePlace(s *session) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	taken, places := 0, make(map[string]int)
	for _, other := range r.sessions {
		if other != nil {
			taken++
			places[other.address]++
		}
	}
	if taken >= r.opts.Sessions {
		var replaced *session
		longest := time.Duration(-1)
		for _, other := range r.sessions {
			if other == nil {
				continue
			}
			idle, more := other.idle(), places[other.address]-places[s.address]
			if idle > longest && (more >= 2 || more >= 0 && idle >= patience) {
				replaced, longest = other, idle
			}
		}
		if replaced == nil {
			return declined{fmt.Sprintf("%d sessions are on", taken)}
		}
		replaced.evict(errReplaced)
		r.sessions[sessionKey{replaced.peer, Answered}] = nil
	}
	r.sessions[sessionKey{s.peer, Answered}] = s
	return nil
}

func (r *roster) endSession(p peer.ID, by Side) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.sessions, sessionKey{p, by})
}

// running returns the number of running sessions.
func (r *roster) running() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.sessions)
}

// shun keeps p out for Options.ShunTime.
func (r *roster) shun(p peer.ID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.known(p).shunnedUntil = r.opts.Now().Add(r.opts.ShunTime)
}

func (r *roster) shunned(p peer.ID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	k, ok := r.peers.Peek(p)
	return ok && r.opts.Now().Before(k.shunnedUntil)
}

func (r *roster) settlement(p peer.ID) settlement {
	r.mu.Lock()
	defer r.mu.Unlock()
	if k, ok := r.peers.Peek(p); ok {
		return k.settlement
	}
	return settlement{}
}

func (r *roster) setSettlement(p peer.ID, s settlement) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.known(p).settlement = s
}

func (r *roster) sweep(p peer.ID, by Side) sweep {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.known(p).sweeps[by]
}

func (r *roster) setSweep(p peer.ID, by Side, w sweep) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.known(p).sweeps[by] = w
}

func (r *roster) showAll(p peer.ID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.known(p).shownAll = true
}

func (r *roster) isShownAll(p peer.ID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.known(p).shownAll
}

// epoch returns a number that is part of each mark. It is another one after a restart, which may
// have changed what the store refuses, and after voidMarks.
func (r *roster) epoch() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.voided
}

// voidMarks makes the next session with every peer go over everything, whoever begins it.
func (r *roster) voidMarks() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.voided++
}
