package p2p

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
)

// A sweep takes the sessions with a peer that names no topics through its messages, in windows of time.
//
// Such a peer's messages on other topics are known for what they are only after they were fetched. When
// they fill Options.Refusals, nothing more is asked for. Then the range shrinks to a window with fewer
// of them. Once that is complete its refusals are forgotten, and the next window begins at its end.
type sweep struct {
	from, to int64     // of the window; to is 0 if it has no end
	asked    int64     // where the last session would have begun without the sweep
	expires  time.Time // of a sweep that has reached the present; zero: it has not

	// The sweep restarts when either store may have changed behind it.
	epoch      uint64
	connection string
}

// window returns the part of a range that the sweep with the peer has come to.
func (s *session) window(by Side, from, to int64) (int64, int64) {
	w, epoch := s.roster.sweep(s.peer, by), s.roster.epoch()
	expired := !w.expires.IsZero() && !s.opts.Now().Before(w.expires)
	if expired || from < w.asked || epoch != w.epoch || !s.isOpen(w.connection) {
		w = sweep{epoch: epoch, connection: s.connection}
	}
	w.asked = from
	from = min(max(from, w.from), to)
	if w.to <= from || w.to >= to {
		w.to = 0
	} else {
		to = w.to
	}
	if w.from > 0 || w.to > 0 {
		s.ledger.keepForeign(s.peer, from, to)
	}
	s.sweep = w
	return from, to
}

// moveWindow is called at the orderly end of a session. It sets incomplete if the sweep goes on.
func (s *session) moveWindow(by Side) {
	if s.scoped {
		return
	}
	w := s.sweep
	switch complete := !s.incomplete && !s.report.More && s.report.Failed == 0; {
	case !complete && s.ledger.isFull(s.peer):
		foreign := s.ledger.keepForeign(s.peer, s.from, s.to)
		if s.swept = !s.ledger.isFull(s.peer); s.swept || len(foreign) == 0 {
			break
		}
		// They come roughly in order of time. An eighth leaves room for those that did not.
		slices.Sort(foreign)
		if end := foreign[len(foreign)*7/8]; end > s.from {
			w.to, s.swept = end, true
			s.ledger.keepForeign(s.peer, s.from, end)
		}
	case !complete:
	case w.to > 0:
		if s.report.Served == 0 { // else the peer may have stopped comparing, with enough to fetch
			w.from, w.to = s.to, 0
		}
		s.swept, s.incomplete = true, true
	case w.from > 0 && w.expires.IsZero():
		w.expires = s.opts.Now().Add(s.opts.RefusalTTL)
	}
	s.roster.setSweep(s.peer, by, w)
}

// isOpen reports whether a connection with the peer is still there. A peer that names no topics restarts
// to get another store, and nothing else tells of that.
func (s *session) isOpen(connection string) bool {
	return connection == s.connection ||
		slices.ContainsFunc(s.host.Network().ConnsToPeer(s.peer), func(c network.Conn) bool { return c.ID() == connection })
}
