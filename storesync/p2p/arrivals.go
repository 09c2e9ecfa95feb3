package p2p

import (
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/time/rate"
)

const (
	// greetAfter is the time from a new connection to its first session. By then the peer has said what
	// it speaks, and gossip flows.
	greetAfter = time.Second
	// greetings is the most attempts to catch up with a peer that has connected, besides those that
	// were cut short by a limit.
	greetings = 6
)

// arrivals schedules sessions with peers that have connected, until one was complete that covers the
// time in which they were away. It is safe for concurrent use.
type arrivals struct {
	opts    Options
	changed chan struct{} // has a value after add

	mu    sync.Mutex
	peers *simplelru.LRU[peer.ID, *arrival]
}

type arrival struct {
	rate     *rate.Limiter // a third of what a peer allows by the same options, however often it connects
	due      time.Time     // of the next session; zero: there is none
	away     int64         // the peer may have missed messages below this timestamp
	attempts int
}

func newArrivals(o Options) *arrivals {
	peers, err := simplelru.NewLRU[peer.ID, *arrival](rememberedPeers, nil)
	if err != nil { // only for a size below 1
		panic(err)
	}
	return &arrivals{opts: o, changed: make(chan struct{}, 1), peers: peers}
}

// add notes a new connection.
func (a *arrivals) add(p peer.ID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	r, ok := a.peers.Get(p)
	if !ok {
		sessions := max(1, a.opts.PeerRate/3)
		r = &arrival{rate: rate.NewLimiter(rate.Every(a.opts.PeerPeriod/time.Duration(sessions)), sessions)}
		a.peers.Add(p, r)
	}
	r.away, r.attempts = a.opts.Now().Add(greetAfter).UnixNano(), 0
	r.schedule(greetAfter)
	select {
	case a.changed <- struct{}{}:
	default:
	}
}

// schedule makes a session due after a wait, or as soon as the rate allows. One that is due earlier stays.
func (r *arrival) schedule(wait time.Duration) {
	now := time.Now()
	if lacking := 1 - r.rate.TokensAt(now); lacking > 0 {
		wait = max(wait, time.Duration(lacking/float64(r.rate.Limit())*float64(time.Second)))
	}
	if due := now.Add(wait); r.due.IsZero() || due.Before(r.due) {
		r.due = due
	}
}

// next returns the peer whose session is due first.
func (a *arrivals) next() (p peer.ID, due time.Time, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, id := range a.peers.Keys() {
		if r, _ := a.peers.Peek(id); !r.due.IsZero() && (!ok || r.due.Before(due)) {
			p, due, ok = id, r.due, true
		}
	}
	return p, due, ok
}

// postpone notes that a session was due with a peer that cannot be asked, or not yet.
func (a *arrivals) postpone(p peer.ID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if r, ok := a.peers.Peek(p); ok {
		r.retry(0)
	}
}

// attempted notes the result of a session that was due.
func (a *arrivals) attempted(p peer.ID, got result) {
	a.mu.Lock()
	defer a.mu.Unlock()
	r, ok := a.peers.Peek(p)
	if !ok {
		return
	}
	r.rate.ReserveN(time.Now(), 1)
	r.due = time.Time{}
	switch {
	case got.more:
		r.schedule(0)
	case got.synced == 0:
		r.retry(0)
	case got.synced < r.away: // the last messages that the peer missed are younger than Settle
		r.retry(time.Duration(r.away - got.synced))
	}
}

// retry schedules another attempt, after a wait that doubles, unless there were enough.
func (r *arrival) retry(least time.Duration) {
	r.due = time.Time{}
	if r.attempts++; r.attempts < greetings {
		r.schedule(max(least, greetAfter<<(r.attempts-1)))
	}
}
