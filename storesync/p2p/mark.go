package p2p

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/msgpath/msgpath/storesync/negentropy"
)

// A mark lets the side that made it find out later whether its old messages are still the same.
//
// Sessions compare everything, which takes one round if the stores are equal. But stores of which one
// refuses messages of the other never become equal, and would find and fetch the same old messages
// for ever. So their sessions leave out what is below the cut, while the marks of both sides hold.
type mark struct {
	floor  int64 // the store took nothing older
	cut    int64 // the mark covers older messages than this; 0: there is no mark
	digest [16]byte
}

// settlement is what the side that began remembers of a complete session that left differences.
type settlement struct {
	own, theirs mark   // of a peer that speaks ID, theirs has only the cut
	connection  string // stands in for the digest of such a peer, which restarts to change its store
	lasting     bool   // false: the differences may be messages that came during the session
}

// marks returns a new mark of the session's view, and whether an earlier one still holds.
func (s *session) marks(floor, cut int64, earlier mark) (m mark, holds bool, err error) {
	epoch := s.roster.epoch() // before the snapshot: a message that is not stored from here on voids the mark
	set, err := s.snapshot(floor, max(floor, cut, earlier.cut))
	if err != nil {
		return mark{}, false, err
	}
	digest := func(m mark) [16]byte {
		// A retention keeps deleting the oldest messages. That must not void each mark.
		from := m.floor
		if from > 0 && from < m.cut {
			from += min(int64(s.opts.Range), (m.cut-from)/8)
		}
		upper := set.Find(negentropy.Item{Timestamp: uint64(m.cut)})
		fingerprint := set.Fingerprint(min(set.Find(negentropy.Item{Timestamp: uint64(from)}), upper), upper)
		b := binary.BigEndian.AppendUint64(fingerprint[:], epoch)
		for _, topics := range [][]string{s.view.topics, s.taken} {
			b = binary.AppendUvarint(b, uint64(len(topics)))
			for _, topic := range topics {
				b = append(binary.AppendUvarint(b, uint64(len(topic))), topic...)
			}
		}
		sum := sha256.Sum256(b) //msgpath:uncounted hashes a fingerprint and names of topics, no message
		return [16]byte(sum[:])
	}
	m = mark{floor: floor, cut: max(cut, 0)}
	m.digest = digest(m)
	return m, earlier.cut > 0 && earlier.floor <= floor && earlier.digest == digest(earlier), nil
}

// settle remembers or forgets the marks of a complete session that this side began.
func (s *session) settle(last, next settlement, narrowed bool) {
	if s.sweep.from > 0 && s.acceptedFrom < next.own.cut {
		return // the mark is void already, which would cost another sweep
	}
	r := s.report
	next.lasting = narrowed || s.refusing || last != settlement{}
	if !narrowed && !s.refusing && r.Need == r.Received && r.Have == r.Served {
		next = settlement{}
	}
	if !s.scoped { // only another comparison shows whether this peer has stored what it fetched
		next.theirs.cut = min(next.theirs.cut, max(0, s.servedFrom-int64(s.opts.Range)))
	}
	s.roster.setSettlement(s.peer, next)
}
