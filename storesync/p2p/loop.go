package p2p

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
)

// maxStartupInterval caps the time between rounds until a session of a round has succeeded. So a node that was offline
// does not wait a whole Options.Interval for the missed messages. A round is a series of sessions; see runRound.
const maxStartupInterval = 10 * time.Second

// watchConnections schedules a catch-up session, an extra session between rounds, with each peer that is connected
// now or that connects before stop is called.
func (s *Syncer) watchConnections() (stop func()) {
	watcher := &network.NotifyBundle{ConnectedF: func(_ network.Network, c network.Conn) { s.arrivals.add(c.RemotePeer()) }}
	s.host.Network().Notify(watcher)
	for _, p := range s.host.Network().Peers() {
		s.arrivals.add(p)
	}
	return func() { s.host.Network().StopNotify(watcher) }
}

// loop calls round at each Options.Interval until ctx ends. Between rounds it runs catch-up sessions with peers that
// have just connected. round reports whether a session succeeded.
func (s *Syncer) loop(ctx context.Context, round func(context.Context) bool) {
	if s.opts.Interval == 0 {
		<-ctx.Done()
		return
	}
	succeeded := false
	for {
		wait := s.opts.Interval - s.opts.jitter
		if s.opts.jitter > 0 {
			wait += time.Duration(s.opts.rand.Int64N(2 * int64(s.opts.jitter)))
		}
		if !succeeded {
			wait = min(wait, maxStartupInterval)
		}
		s.runCatchUps(ctx, time.Now().Add(wait))
		if ctx.Err() != nil {
			return
		}
		if round(ctx) {
			succeeded = true
		}
	}
}

// runCatchUps runs the catch-up sessions that become due before deadline. It begins none afterwards, so that
// peers that keep connecting cannot starve the regular rounds.
func (s *Syncer) runCatchUps(ctx context.Context, deadline time.Time) {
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

// catchUp runs a session with a peer that has connected. It postpones the session if p is not among s.candidates, or
// is shunned for breaking the protocol.
func (s *Syncer) catchUp(ctx context.Context, p peer.ID) {
	if !slices.Contains(s.candidates(), p) || s.roster.shunned(p) {
		s.arrivals.postpone(p)
		return
	}
	s.arrivals.recordAttempt(p, s.trySync(ctx, p))
}

const maxSessionsPerRound = 16

// runRound runs one round of up to maxSessionsPerRound sessions, and reports whether any succeeded. The round ends
// once a session has succeeded with a peer that shares a topic, and no peer is worth another session (see
// sessionResult.more). It alternates between peers, so that a slow peer does not take all the time.
func (s *Syncer) runRound(ctx context.Context) (succeeded bool) {
	hasMore := make(map[peer.ID]bool) // for each peer tried in this round, whether another session is worthwhile
	var last peer.ID
	foundSharedTopic := false
	for range maxSessionsPerRound {
		p, ok := s.choosePeer(last, hasMore)
		if !ok || ctx.Err() != nil {
			break
		}
		r := s.trySync(ctx, p)
		succeeded = succeeded || r.succeeded
		foundSharedTopic = foundSharedTopic || r.sharesTopic
		hasMore[p] = r.more
		last = p
		if foundSharedTopic && !slices.Contains(slices.Collect(maps.Values(hasMore)), true) {
			break
		}
	}
	return succeeded
}

// sessionResult is what Run needs to know of a session that it began.
type sessionResult struct {
	succeeded   bool
	sharesTopic bool  // the session succeeded, and the peers share a topic
	more        bool  // the session made progress and left messages, so another one is worthwhile
	syncedTo    int64 // the end of the session's range if the session was complete, else 0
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
	r.sharesTopic = !se.peerSendsTopics || len(se.view.topics) > 0
	acceptedSome := report.Received > report.Refused+report.Failed
	servedSomeAndHasMore := se.moreToServe && report.Served > 0
	r.more = report.More && (acceptedSome || servedSomeAndHasMore || se.sweepAdvanced)
	if outcome(report, nil) == Completed {
		r.syncedTo = se.to
	}
	return r
}

// choosePeer returns the peer for the next session of a round. It chooses among the peers that the round has not tried
// and those for which hasMore is true, and returns the previous peer, last, only if there is no other.
//
// Across rounds, peers take turns in random order: each gets a session before any gets a second one. A peer for which
// hasMore is true need not wait for its turn.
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
	p = eligible[s.opts.rand.IntN(len(eligible))]
	delete(s.awaitingTurn, p)
	return p, true
}

// candidates returns the peers that Run may begin sessions with.
func (s *Syncer) candidates() []peer.ID {
	if s.opts.Peers != nil {
		return slices.Clone(s.opts.Peers())
	}
	return slices.DeleteFunc(s.host.Network().Peers(), func(p peer.ID) bool {
		supported, err := s.host.Peerstore().SupportsProtocols(p, ID)
		return err != nil || len(supported) == 0
	})
}
