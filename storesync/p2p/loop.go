package p2p

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
)

// maxStartupInterval caps the interval until the first session has succeeded, so that a node
// that was away does not wait for a whole Options.Interval.
const maxStartupInterval = 10 * time.Second

// watchConnections adds the connected peers to s.arrivals, and each peer that connects until stop is called.
func (s *Syncer) watchConnections() (stop func()) {
	watcher := &network.NotifyBundle{ConnectedF: func(_ network.Network, c network.Conn) { s.arrivals.add(c.RemotePeer()) }}
	s.host.Network().Notify(watcher)
	for _, p := range s.host.Network().Peers() {
		s.arrivals.add(p)
	}
	return func() { s.host.Network().StopNotify(watcher) }
}

// loop calls round at each Interval until ctx ends, and runs catch-up sessions in between. round reports whether a
// session succeeded.
func (s *Syncer) loop(ctx context.Context, round func(context.Context) bool) {
	if s.opts.Interval == 0 {
		<-ctx.Done()
		return
	}
	for succeeded := false; ; succeeded = round(ctx) || succeeded {
		wait := s.opts.Interval - s.opts.Jitter
		if s.opts.Jitter > 0 {
			wait += time.Duration(s.opts.Rand.Int64N(2 * int64(s.opts.Jitter)))
		}
		if !succeeded {
			wait = min(wait, maxStartupInterval)
		}
		s.serveArrivals(ctx, time.Now().Add(wait))
		if ctx.Err() != nil {
			return
		}
	}
}

// serveArrivals runs the catch-up sessions that become due before deadline. It begins none afterwards, so that
// peers that keep connecting cannot starve the regular rounds.
func (s *Syncer) serveArrivals(ctx context.Context, deadline time.Time) {
	for ctx.Err() == nil && time.Now().Before(deadline) {
		p, due, ok := s.arrivals.next()
		if ok && !time.Now().Before(due) {
			s.catchUp(ctx, p)
			continue
		}
		if !ok || due.After(deadline) {
			due = deadline
		}
		select {
		case <-time.After(time.Until(due)):
		case <-s.arrivals.changed:
		case <-ctx.Done():
		}
	}
}

// catchUp runs a session with a peer that has connected.
func (s *Syncer) catchUp(ctx context.Context, p peer.ID) {
	if !slices.Contains(s.candidates(), p) || s.roster.shunned(p) {
		s.arrivals.postpone(p)
		return
	}
	s.arrivals.recordAttempt(p, s.trySync(ctx, p))
}

const maxSessionsPerRound = 16

// runRound runs sessions until one has compared a shared topic, and continues while messages are left that a store
// takes. It changes peers, so that a slow one does not take all the time. runRound reports whether a
// session succeeded.
func (s *Syncer) runRound(ctx context.Context) (succeeded bool) {
	hasMore := make(map[peer.ID]bool) // sessionResult.more of each peer's last session in this round
	var last peer.ID
	compared := false
	for range maxSessionsPerRound {
		p, ok := s.choosePeer(last, hasMore)
		if !ok || ctx.Err() != nil {
			break
		}
		r := s.trySync(ctx, p)
		succeeded = succeeded || r.succeeded
		compared = compared || r.compared
		hasMore[p] = r.more
		last = p
		if compared && !slices.Contains(slices.Collect(maps.Values(hasMore)), true) {
			break
		}
	}
	return succeeded
}

// sessionResult is what Run needs to know of a session that it began.
type sessionResult struct {
	succeeded bool
	compared  bool  // the session succeeded, and the peers share a topic
	more      bool  // the session was incomplete, and another one would get further
	syncedTo  int64 // the end of the session's range if the session was complete, else 0
}

// trySync runs a session with p, and logs a failure.
func (s *Syncer) trySync(ctx context.Context, p peer.ID) (r sessionResult) {
	se, err := s.syncWith(ctx, p)
	if err != nil {
		if sessions := s.failureWarning.Due(); sessions > 0 {
			s.opts.Logger.Info("store-sync failed", "peer", p, "error", err, "sessions", sessions)
		}
		return r
	}
	report := se.report
	r.succeeded = true
	r.compared = !se.scoped || len(se.view.topics) > 0
	r.more = report.More &&
		(report.Received > report.Refused+report.Failed || se.hasUnserved && report.Served > 0 || se.sweepAdvanced)
	if outcome(report, nil) == Completed {
		r.syncedTo = se.to
	}
	return r
}

// choosePeer returns the peer for the next session of a round: one that has messages left according to hasMore, or
// that the round has not tried. It returns last only if there is no other. Peers take turns in a random order, so each
// gets a session before any gets a second one, except for peers with messages left.
func (s *Syncer) choosePeer(last peer.ID, hasMore map[peer.ID]bool) (p peer.ID, ok bool) {
	peers := slices.DeleteFunc(s.candidates(), func(p peer.ID) bool {
		more, tried := hasMore[p]
		return tried && !more || s.roster.shunned(p)
	})
	if len(peers) > 1 {
		peers = slices.DeleteFunc(peers, func(p peer.ID) bool { return p == last })
	}
	if len(peers) == 0 {
		return "", false
	}
	eligible := slices.DeleteFunc(slices.Clone(peers), func(p peer.ID) bool { return !s.awaitingTurn[p] && !hasMore[p] })
	if len(eligible) == 0 {
		s.awaitingTurn = make(map[peer.ID]bool)
		eligible = peers
		for _, p := range peers {
			s.awaitingTurn[p] = true
		}
	}
	p = eligible[s.opts.Rand.IntN(len(eligible))]
	delete(s.awaitingTurn, p)
	return p, true
}

func (s *Syncer) candidates() []peer.ID {
	if s.opts.Peers != nil {
		return slices.Clone(s.opts.Peers())
	}
	return slices.DeleteFunc(s.host.Network().Peers(), func(p peer.ID) bool {
		supported, err := s.host.Peerstore().SupportsProtocols(p, ID)
		return err != nil || len(supported) == 0
	})
}
