package p2p

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
)

// startInterval is the longest wait before a session until one has worked, so that a node
// that was away does not wait for a whole Interval.
const startInterval = 10 * time.Second

// watchConnections gives connected peers to the arrivals, now and until stop is called.
func (s *Syncer) watchConnections() (stop func()) {
	watcher := &network.NotifyBundle{ConnectedF: func(_ network.Network, c network.Conn) { s.arrivals.add(c.RemotePeer()) }}
	s.host.Network().Notify(watcher)
	for _, p := range s.host.Network().Peers() {
		s.arrivals.add(p)
	}
	return func() { s.host.Network().StopNotify(watcher) }
}

// loop calls round at each Interval until ctx ends. round reports whether a session worked.
func (s *Syncer) loop(ctx context.Context, round func(context.Context) bool) {
	if s.opts.Interval == 0 {
		<-ctx.Done()
		return
	}
	for worked := false; ; worked = round(ctx) || worked {
		wait := s.opts.Interval - s.opts.Jitter
		if s.opts.Jitter > 0 {
			wait += time.Duration(s.opts.Rand.Int64N(2 * int64(s.opts.Jitter)))
		}
		if !worked {
			wait = min(wait, startInterval)
		}
		if s.serveArrivals(ctx, time.Now().Add(wait)); ctx.Err() != nil {
			return
		}
	}
}

// serveArrivals runs the sessions that are due with peers that have connected. It begins none from end
// on, so that no number of newcomers keeps the other peers from their turn.
func (s *Syncer) serveArrivals(ctx context.Context, end time.Time) {
	for ctx.Err() == nil && time.Now().Before(end) {
		p, due, ok := s.arrivals.next()
		if ok && !time.Now().Before(due) {
			s.catchUp(ctx, p)
			continue
		}
		if !ok || due.After(end) {
			due = end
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
	s.arrivals.attempted(p, s.attempt(ctx, p))
}

// inRow is the most sessions of one round.
const inRow = 16

// syncAny runs sessions until one has compared something, and then while messages are left that a store
// takes. It changes peers, so that a slow one does not take all the time. syncAny reports whether a
// session worked.
func (s *Syncer) syncAny(ctx context.Context) (worked bool) {
	more := make(map[peer.ID]bool) // whether each peer had more after its last session
	var last peer.ID
	compared := false
	for range inRow {
		p, ok := s.choose(last, more)
		if !ok || ctx.Err() != nil {
			break
		}
		r := s.attempt(ctx, p)
		worked, compared, more[p] = worked || r.worked, compared || r.compared, r.more
		if last = p; compared && !slices.Contains(slices.Collect(maps.Values(more)), true) {
			break
		}
	}
	return worked
}

// result is what Run needs to know of a session that it began.
type result struct {
	worked   bool
	compared bool  // it worked, and the peers share a topic
	more     bool  // it was not complete, and another one would get further
	synced   int64 // the end of its range if it was complete, else 0
}

// attempt runs a session, and logs its failure.
func (s *Syncer) attempt(ctx context.Context, p peer.ID) (r result) {
	se, err := s.begin(ctx, p)
	if err != nil {
		if sessions := s.failures.Due(); sessions > 0 {
			s.opts.Logger.Info("store-sync failed", "peer", p, "error", err, "sessions", sessions)
		}
		return r
	}
	report := se.report
	r.worked, r.compared = true, !se.scoped || len(se.view.topics) > 0
	r.more = report.More && (report.Received > report.Refused+report.Failed || se.unserved && report.Served > 0 || se.swept)
	if outcome(report, nil) == Completed {
		r.synced = se.to
	}
	return r
}

// choose returns a peer that had more or that is not in more. It returns last only if there is no
// other. Peers take turns in a random order, so each gets a session before any gets a second one, unless it
// had more.
func (s *Syncer) choose(last peer.ID, more map[peer.ID]bool) (p peer.ID, ok bool) {
	peers := slices.DeleteFunc(s.candidates(), func(p peer.ID) bool {
		had, asked := more[p]
		return asked && !had || s.roster.shunned(p)
	})
	if len(peers) > 1 {
		peers = slices.DeleteFunc(peers, func(p peer.ID) bool { return p == last })
	}
	if len(peers) == 0 {
		return "", false
	}
	due := slices.DeleteFunc(slices.Clone(peers), func(p peer.ID) bool { return !s.waiting[p] && !more[p] })
	if len(due) == 0 {
		s.waiting, due = make(map[peer.ID]bool), peers
		for _, p := range peers {
			s.waiting[p] = true
		}
	}
	p = due[s.opts.Rand.IntN(len(due))]
	delete(s.waiting, p)
	return p, true
}

func (s *Syncer) candidates() []peer.ID {
	if s.opts.Peers != nil {
		return slices.Clone(s.opts.Peers())
	}
	return slices.DeleteFunc(s.host.Network().Peers(), func(p peer.ID) bool {
		spoken, err := s.host.Peerstore().SupportsProtocols(p, ID)
		return err != nil || len(spoken) == 0
	})
}
