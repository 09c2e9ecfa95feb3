package relay

import (
	"errors"
	"log/slog"
	"math"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/time/rate"

	"github.com/msgpath/msgpath/internal/lifecycle"
)

// PeerRateOff is the Options.PeerRate that turns rate limiting off.
const PeerRateOff = math.MaxInt32

const (
	messageCost  = 10_000 // bytes of traffic that count as much as one message more
	controlCost  = 200    // bytes that a subscription or control message counts beyond its size
	judgedPeriod = 10 * time.Second
	maxInvalid   = 50 // invalid messages of a peer in judgedPeriod, if it sent more of them than valid ones
	banTime      = 10 * time.Minute
	guardedPeers = 4096 // peers with an account; with more, the longest silent one is forgotten
)

var errBanned = errors.New("peer is banned")

// guard keeps one peer from taking the time that the node has for all. It reads slowly
// from a peer that sends more than Options.PeerRate, so that the peer's messages wait at
// the peer, and bans a peer that sends mostly invalid messages. Invalid are only messages that
// no honest node forwards: bytes that do not decode, messages that break the signing policy,
// and those that a Validator rejects. Messages that this node's limits refuse may come from
// honest peers with wider limits, and do not count.
//
// gossipsub's own means would not do: its gater and its scores drop RPCs after the tracer
// has begun their messages, which would never end.
type guard struct {
	host     host.Host
	logger   *slog.Logger
	bans     lifecycle.Warning
	rate     int
	accounts *lru.Cache[peer.ID, *account]
}

// account is what one peer has sent lately.
type account struct {
	budget *rate.Limiter // in bytes; a peer has at most that of a quarter of a second

	mu             sync.Mutex
	since          time.Time // begin of the period in which messages are counted
	valid, invalid int
	bannedUntil    time.Time
}

func newGuard(h host.Host, o Options) *guard {
	accounts, err := lru.New[peer.ID, *account](guardedPeers)
	if err != nil { // only for a size below 1
		panic(err)
	}
	return &guard{host: h, logger: o.Logger, rate: o.PeerRate * messageCost, accounts: accounts}
}

func (g *guard) account(p peer.ID) *account {
	if a, ok := g.accounts.Get(p); ok {
		return a
	}
	a := &account{budget: rate.NewLimiter(rate.Limit(g.rate), g.rate/4)}
	if known, ok, _ := g.accounts.PeekOrAdd(p, a); ok {
		return known
	}
	return a
}

// charge takes one field of an RPC from the peer's budget, and returns how long to wait
// before it is read.
func (a *account) charge(size int, message bool) (wait time.Duration) {
	cost := size + controlCost
	if message {
		cost = size + messageCost
	}
	for now := time.Now(); cost > 0; cost -= a.budget.Burst() {
		wait = a.budget.ReserveN(now, min(cost, a.budget.Burst())).DelayFrom(now)
	}
	return wait
}

func (a *account) banned() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return time.Now().Before(a.bannedUntil)
}

// inspect has gossipsub drop the RPCs of a banned peer before the tracer sees them.
func (g *guard) inspect(p peer.ID, _ *pubsub.RPC) error {
	if g.account(p).banned() {
		return errBanned
	}
	return nil
}

// judge counts a message of a peer, and bans the peer if most of its messages are invalid.
// Valid ones count in its favour, because another implementation may decode what this node
// does not.
func (g *guard) judge(p peer.ID, verdict pubsub.ValidationResult) {
	if g == nil || p == g.host.ID() || verdict == pubsub.ValidationIgnore {
		return
	}
	a, now := g.account(p), time.Now()
	a.mu.Lock()
	defer a.mu.Unlock()
	if now.Sub(a.since) > judgedPeriod {
		a.since, a.valid, a.invalid = now, 0, 0
	}
	if verdict == pubsub.ValidationAccept {
		a.valid++
		return
	}
	a.invalid++
	if a.invalid < maxInvalid || a.invalid <= a.valid || now.Before(a.bannedUntil) {
		return
	}
	a.bannedUntil = now.Add(banTime)
	if bans := g.bans.Due(); bans > 0 {
		g.logger.Warn("peer banned for invalid messages", "peer", p, "messages", a.invalid, "for", banTime, "bans", bans)
	}
	go func() { _ = g.host.Network().ClosePeer(p) }()
}

// open returns the account for a new stream on a connection, nil without a guard. It closes
// the connection of a banned peer and returns false. A peer that this node has dialed may
// send twice as much: it forwards what others send to it at their full rate, and its own
// messages besides.
func (g *guard) open(conn network.Conn) (a *account, ok bool) {
	if g == nil {
		return nil, true
	}
	a = g.account(conn.RemotePeer())
	if a.banned() {
		_ = conn.Close()
		return nil, false
	}
	if conn.Stat().Direction == network.DirOutbound {
		a.budget.SetLimit(2 * rate.Limit(g.rate))
	}
	return a, true
}
