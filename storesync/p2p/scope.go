package p2p

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/msgpath/msgpath/storesync/negentropy"
)

// topicID stands for a pubsub topic on the wire, so that a frame's size does not depend on the length of names.
type topicID [8]byte

const (
	maxTopics     = 1 << 14 // per scope
	maxScopeBytes = kindSize + 3*maxVarintBytes + len(mark{}.digest) + maxTopics*len(topicID{})
)

func topicIDOf(topic string) topicID {
	sum := sha256.Sum256([]byte(topic)) //msgpath:uncounted hashes the name of a topic, no message
	return topicID(sum[:])
}

// scope is each side's second frame in protocol 2.0.0 ([TopicsID]). It says which topics the session compares. It also
// carries a mark: a digest of the responder's messages between two timestamps, the floor and the cut. The initiator
// sends the mark back in a later session, so that the responder can skip those messages if they have not changed.
type scope struct {
	cut    int64     // where the initiator wants the responder's new mark to end; 0 in the responder's scope
	mark   mark      // the initiator sends back an earlier mark, and the responder sends a new one
	topics []topicID // the initiator sends its own topics, the responder the shared ones
}

func newScope(cut int64, m mark, topics []string) scope {
	s := scope{cut: cut, mark: m}
	for _, topic := range topics {
		s.topics = append(s.topics, topicIDOf(topic))
	}
	return s
}

func (s scope) encode() (b []byte) {
	for _, n := range []int64{s.cut, s.mark.floor, s.mark.cut} {
		b = binary.AppendUvarint(b, uint64(n))
	}
	b = append(b, s.mark.digest[:]...)
	for _, id := range s.topics {
		b = append(b, id[:]...)
	}
	return b
}

func parseScope(body []byte) (s scope, err error) {
	r := reader{body: body}
	s.cut = r.number("cut")
	s.mark.floor = r.number("floor of the mark")
	s.mark.cut = r.number("cut of the mark")
	copy(s.mark.digest[:], r.bytes("digest of the mark", int64(len(s.mark.digest))))
	for r.err == nil && r.off < len(body) {
		var id topicID
		copy(id[:], r.bytes("topic", int64(len(id))))
		s.topics = append(s.topics, id)
	}
	if r.err == nil && len(s.topics) > maxTopics {
		r.fail("%d topics, limit %d", len(s.topics), maxTopics)
	}
	return s, r.err
}

// shared returns the elements of topics whose ids are in s.topics.
func (s scope) shared(topics []string) []string {
	named := make(map[topicID]bool, len(s.topics))
	for _, id := range s.topics {
		named[id] = true
	}
	return slices.DeleteFunc(slices.Clone(topics), func(topic string) bool { return !named[topicIDOf(topic)] })
}

func (s *session) readScope() (scope, error) {
	body, err := s.expect(kindScope, maxScopeBytes)
	if err != nil {
		return scope{}, err
	}
	theirs, err := parseScope(body)
	if err != nil {
		return scope{}, fmt.Errorf("scope: %w", err)
	}
	return theirs, nil
}

// view is the part of the store that a session compares.
type view struct {
	all    bool     // the whole store; topics is unused
	topics []string // sorted
}

func (s *Syncer) refreshStore(ctx context.Context) {
	if s.store.Refresh != nil {
		s.store.Refresh(ctx)
	}
}

// initView sets s.storeTopics and s.view. If the peer does not send its topics, the callback Store.Shown may choose
// the topics of the view.
func (s *session) initView() {
	s.view = view{all: true}
	if s.store.Topics == nil {
		return
	}
	s.storeTopics = slices.Sorted(slices.Values(s.store.Topics()))
	if s.peerSendsTopics {
		s.view = view{topics: s.storeTopics}
	} else if s.store.Shown != nil && !s.roster.shouldCompareAllTopics(s.peer) {
		s.view = view{topics: slices.Sorted(slices.Values(s.store.Shown(s.peer)))}
	}
}

// countAlreadyStored counts a message that seemed to be missing on this side, but that the store has. This happens if
// both stores hold messages on a topic that Store.Shown leaves out of the view. A comparison stops once Options.ask
// messages seem to be missing. If the store has all of them, no session makes progress. So when the count reaches
// Options.ask, countAlreadyStored makes later sessions with the peer compare the whole store.
func (s *session) countAlreadyStored() {
	s.alreadyStored++
	if s.alreadyStored == s.opts.ask && !s.peerSendsTopics {
		s.roster.setCompareAllTopics(s.peer)
	}
}

// acceptsTopic reports whether messages on topic may go to the store in this session.
func (s *session) acceptsTopic(topic string) bool {
	topics := s.storeTopics
	if s.peerSendsTopics {
		topics = s.view.topics
	}
	_, ok := slices.BinarySearch(topics, topic)
	return ok || s.store.Topics == nil
}

// snapshot returns the keys of the session's view in a range.
func (s *session) snapshot(from, to int64) (set negentropy.Set, err error) {
	if s.view.all {
		set, err = s.store.Snapshot(from, to)
	} else {
		set, err = s.store.SnapshotOf(s.view.topics, from, to)
	}
	if err != nil {
		return nil, fmt.Errorf("take snapshot: %w", err)
	}
	return set, nil
}
