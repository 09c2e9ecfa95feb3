package p2p

import (
	"context"
	"errors"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/storesync/negentropy"
)

// session is one side of a session, used by one goroutine.
type session struct {
	*Syncer
	*wire
	peer    peer.ID
	address string                  // of the peer, as address.Of returns it
	evict   context.CancelCauseFunc // ends the session
	report  Report

	connection string   // id of the stream's
	scoped     bool     // the stream is of TopicsID
	taken      []string // Store.Topics when the session began, sorted
	view       view
	sweep      sweep // if not scoped
	swept      bool  // the sweep has got further

	// Agreed in the hellos.
	from, to int64 // timestamps: from <= timestamp < to
	largest  int   // bytes of an encoded message that the peer takes
	frame    int   // bytes of a frame that is no message
	batch    int   // ids in a want or an offer
	rounds   int   // frames of Negentropy from one side

	asked, answered, servedBytes int
	stored                       int   // see noteStored
	servedFrom                   int64 // lowest timestamp of the messages that the peer fetched; to: it fetched none
	acceptedFrom                 int64 // the same for those that this side's store took

	accepting time.Duration // spent on giving messages to the store since the last want

	held func(message.Key) bool // for Store.Compared; nil: the comparison was not whole

	stopFetching bool // a limit has ended the fetching of this session
	refusing     bool // something that only the peer has is refused
	unserved     bool // something that only this side has is left for another session
	incomplete   bool // something that only the peer has is left for another session
}

// limits returns the limits for Negentropy. The ids in need have room for one more frame than
// reconcile asks for.
func (s *session) limits() negentropy.Limits {
	return negentropy.Limits{
		FrameBytes: s.frame - kindSize, PeerFrameBytes: s.opts.FrameBytes - kindSize,
		PeerRanges: s.opts.Ranges, PeerIDs: s.opts.FrameBytes / idSize,
		Need: s.opts.Claims + s.opts.FrameBytes/idSize, Rounds: s.opts.Rounds,
	}
}

// lead is the side that opened the stream.
func (s *session) lead(ctx context.Context) error {
	// 1. Agree on terms.
	s.viewStore()
	last := s.roster.settlement(s.peer)
	next, narrowed, err := s.propose(last)
	if err != nil {
		return err
	}

	// 2. Find the ids that only one side has.
	need, have, err := s.reconcile()
	if err != nil {
		return err
	}

	// 3. Fetch the messages that only the peer has, and offer those that only this side has.
	if err := s.fetch(ctx, need); err != nil {
		return err
	}
	if err := s.offer(ctx, have); err != nil {
		return err
	}

	// 4. End the session. The peer says whether it left some of the offers.
	if err := s.write(kindDone); err != nil {
		return err
	}
	left, err := s.expect(kindDone, s.opts.FrameBytes)
	if err != nil {
		return err
	}
	s.report.More = s.report.More || len(left) > 0
	s.unserved = s.report.More
	s.moveWindow(Began)
	s.report.More = s.report.More || s.incomplete
	if !s.report.More && s.report.Failed == 0 {
		s.settle(last, next, narrowed || s.sweep.from > 0)
	}
	if s.held != nil && (s.store.Trusts == nil || s.store.Trusts(s.peer)) {
		s.store.Compared(ctx, s.held)
	}
	return nil
}

// reconcile returns the ids that only the peer has, of those that this side may ask for,
// and the ids that only this side has. It ends early when there is enough to ask for.
func (s *session) reconcile() (need, have []message.Hash, err error) {
	set, err := s.snapshot(s.from, s.to)
	if err != nil {
		return nil, nil, err
	}
	initiator, err := negentropy.NewInitiator(set, s.limits())
	if err != nil {
		return nil, nil, err
	}
	frame, err := initiator.Start()
	if err != nil {
		return nil, nil, err
	}
	for frame != nil {
		if s.report.Rounds == s.rounds || len(need) >= s.opts.Ask || s.report.Need >= s.opts.Claims {
			s.incomplete = true
			break
		}
		if err := s.write(kindReconcile, frame); err != nil {
			return nil, nil, err
		}
		answer, err := s.expect(kindReconcile, s.opts.FrameBytes)
		if err != nil {
			return nil, nil, err
		}
		s.report.Rounds++
		s.tallies.rounds.Add(1)
		var diff negentropy.Diff
		if frame, diff, err = initiator.Step(answer); err != nil {
			return nil, nil, negentropyFault(err)
		}
		s.report.Need += len(diff.Need)
		s.report.Have += len(diff.Have)
		for _, id := range diff.Need {
			switch s.ledger.status(peerCopy{s.peer, id}) {
			case wanted:
				need = append(need, id)
			case refused:
				s.refusing = true
			case pending, failing: // another peer was asked for it, and may never send it
				s.incomplete = true
			}
		}
		room := max(0, s.opts.Claims-len(have))
		if len(diff.Have) > room {
			s.report.More = true
		}
		have = append(have, diff.Have[:min(room, len(diff.Have))]...)
	}
	if s.store.Compared != nil && frame == nil && len(have) == s.report.Have {
		s.held = heldByBoth(set, have)
	}
	return need, have, nil
}

// heldByBoth returns a function that reports whether a message is in set, and is none of
// those that the peer lacks.
func heldByBoth(set negentropy.Set, lacking []message.Hash) func(message.Key) bool {
	lacks := make(map[message.Hash]bool, len(lacking))
	for _, h := range lacking {
		lacks[h] = true
	}
	return func(k message.Key) bool {
		item, err := negentropy.ItemOf(k)
		if err != nil || lacks[k.Hash] {
			return false
		}
		i := set.Find(item)
		return i < set.Len() && set.At(i) == item
	}
}

// negentropyFault returns an error of Negentropy as the peer's fault if the peer's frame
// caused it.
func negentropyFault(err error) error {
	for _, theirs := range []error{negentropy.ErrMalformed, negentropy.ErrLimit, negentropy.ErrVersion} {
		if errors.Is(err, theirs) {
			return faultf("%w", err)
		}
	}
	return err
}

// follow is the side that the stream was opened to. It leaves the last frame in the buffer.
func (s *session) follow(ctx context.Context) error {
	// 1. Agree on terms, or decline.
	if err := s.consider(ctx); err != nil {
		return err
	}
	set, err := s.snapshot(s.from, s.to)
	if err != nil {
		return err
	}
	responder, err := negentropy.NewResponder(set, s.limits())
	if err != nil {
		return err
	}

	// 2. Answer each frame: first all of Negentropy, then wants, then offers.
	var last kind
	for offered := 0; ; {
		k, body, err := s.read(s.opts.FrameBytes)
		switch {
		case err != nil:
			return err
		case k < last:
			return faultf("%v after %v", k, last)
		}
		last = k
		switch k {
		case kindReconcile:
			answer, err := responder.Step(body)
			if err != nil {
				return negentropyFault(err)
			}
			s.report.Rounds++
			if err := s.write(kindReconcile, answer); err != nil {
				return err
			}
		case kindWant:
			if err := s.serve(ctx, body); err != nil {
				return err
			}
		case kindOffer:
			ids, err := parseIDs(body, s.opts.Batch)
			if err != nil {
				return err
			}
			offered += len(ids)
			s.stopFetching = s.stopFetching || offered > s.opts.Claims
			if err := s.fetch(ctx, ids); err != nil {
				return err
			}
			end := kindWant // of nothing: the next offer, please
			if s.stopFetching {
				end = kindDone
			}
			if err := s.write(end); err != nil {
				return err
			}
		case kindDone:
			// 3. End the session, and say whether some of the offers are left for another one.
			s.moveWindow(Answered)
			s.report.More = s.report.More || s.incomplete
			var left []byte
			if s.incomplete {
				left = []byte{1}
			}
			return s.write(kindDone, left)
		default:
			return unexpected(k, kindReconcile, kindWant, kindOffer, kindDone)
		}
	}
}
