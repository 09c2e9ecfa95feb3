package p2p

import (
	"cmp"
	"context"
	"fmt"

	"github.com/msgpath/msgpath/message"
)

// propose sends the question of a session that this side begins, and agrees to the answer, which has a
// part of the range and of the topics. It returns the marks of both sides, and whether those of the
// last settlement have narrowed the range.
func (s *session) propose(last settlement) (next settlement, narrowed bool, err error) {
	from, to := s.bounds(0, s.opts.Now().UnixNano())
	own, holds, err := s.marks(from, to-int64(s.opts.Range), last.own)
	if err != nil {
		return next, false, err
	}
	var earlier mark
	if holds && last.lasting && (s.scoped || s.isOpen(last.connection)) {
		earlier = last.theirs
	} else if last.lasting { // something has changed, perhaps behind the sweep
		s.roster.setSettlement(s.peer, settlement{})
		s.roster.setSweep(s.peer, Began, sweep{})
	}
	if !s.scoped {
		from, to = s.window(Began, min(max(from, earlier.cut), to), to)
	}
	if err := s.greet(from, to, newScope(own.cut, earlier, s.view.topics)); err != nil {
		return next, false, err
	}

	theirs, err := s.readTerms()
	switch {
	case err != nil:
		return next, false, err
	case theirs.version != version || theirs.hash != s.opts.Format.Hash.String():
		return next, false, faultf("hello: version %d and hash %q in answer to %d and %q", theirs.version, theirs.hash, version, s.opts.Format.Hash)
	case theirs.from < from || theirs.to > to:
		return next, false, faultf("hello: range from %d to %d in answer to %d to %d", theirs.from, theirs.to, from, to)
	}
	s.agree(theirs, theirs.from, theirs.to)
	next = settlement{own: own, theirs: mark{cut: own.cut}, connection: s.connection}
	if s.scoped {
		answer, err := s.readScope()
		if err != nil {
			return next, false, err
		}
		s.view.topics, next.theirs = answer.shared(s.view.topics), answer.mark
		if len(s.view.topics) != len(answer.topics) {
			return next, false, faultf("scope: %d topics, of which %d were named", len(answer.topics), len(s.view.topics))
		}
	}
	return next, earlier.cut > 0 && s.from >= earlier.cut, nil
}

// consider reads the question of a session that the peer begins, and answers it or returns why it
// is declined.
func (s *session) consider(ctx context.Context) error {
	s.step = min(s.opts.StepTime, cmp.Or(s.helloTime, patience))
	theirs, err := s.readTerms()
	s.step = s.opts.StepTime
	switch {
	case err != nil:
		return err
	case theirs.version != version:
		return declined{fmt.Sprintf("version %d is not %d", theirs.version, version)}
	case theirs.hash != s.opts.Format.Hash.String():
		return declined{fmt.Sprintf("hash %q is not %q", theirs.hash, s.opts.Format.Hash)}
	}
	if err := s.roster.takePlace(s); err != nil {
		return err
	}
	var question scope
	if s.scoped { // with a place: the frame may be large
		if question, err = s.readScope(); err != nil {
			return err
		}
	}

	s.refresh(ctx)
	s.viewStore()
	from, to := s.bounds(0, theirs.to)
	var answer scope
	if s.scoped {
		s.view.topics = question.shared(s.view.topics)
		own, holds, err := s.marks(from, min(question.cut, to), question.mark)
		if err != nil {
			return err
		}
		if holds {
			from = max(from, min(question.mark.cut, to))
		}
		answer = newScope(0, own, s.view.topics)
	}
	from = max(from, theirs.from)
	to = max(from, to)
	if !s.scoped {
		from, to = s.window(Answered, from, to)
	}
	s.agree(theirs, from, to)
	return s.greet(from, to, answer)
}

// greet writes this side's hello, and its scope if the protocol has one.
func (s *session) greet(from, to int64, sc scope) error {
	if err := s.write(kindHello, s.opts.terms(from, to).encode()); err != nil || !s.scoped {
		return err
	}
	return s.write(kindScope, sc.encode())
}

func (s *session) readTerms() (terms, error) {
	body, err := s.expect(kindHello, maxHello)
	if err != nil {
		return terms{}, err
	}
	theirs, err := parseTerms(body)
	if err != nil {
		return terms{}, fmt.Errorf("hello: %w", err)
	}
	return theirs, nil
}

// agree stores the lesser limits of both sides, and the range.
func (s *session) agree(theirs terms, from, to int64) {
	s.from, s.to, s.servedFrom, s.acceptedFrom = from, to, to, to
	s.largest = theirs.message
	s.frame = min(s.opts.FrameBytes, theirs.frame)
	s.batch = min(s.opts.Batch, theirs.batch, (s.frame-kindSize)/idSize)
	s.rounds = min(s.opts.Rounds, theirs.rounds)
}

// bounds returns the part of a range that this node synchronises: no message from before
// CatchUp, none that its store would refuse as too old, and none that gossip may still
// bring.
func (s *Syncer) bounds(from, to int64) (int64, int64) {
	now := s.opts.Now()
	to = max(0, min(to, now.Add(-s.opts.Settle).UnixNano()))
	if s.opts.CatchUp > 0 {
		from = max(from, now.Add(-s.opts.CatchUp).UnixNano())
	}
	if s.store.Oldest != nil {
		oldest := s.store.Oldest()
		if oldest.Hash != (message.Hash{}) {
			oldest.Timestamp++
		}
		from = max(from, oldest.Timestamp)
	}
	return min(max(from, 0), to), to
}
