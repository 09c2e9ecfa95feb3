package p2p

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/msgpath/msgpath/storesync/negentropy"
)

// topicID stands for a pubsub topic on the wire, so that the length of names does not count.
type topicID [8]byte

const (
	maxTopics = 1 << 14                                                                // in a scope
	maxScope  = kindSize + 3*maxVarint + len(mark{}.digest) + maxTopics*len(topicID{}) // bytes of its frame
)

func idOf(topic string) topicID {
	sum := sha256.Sum256([]byte(topic)) //msgpath:uncounted hashes the name of a topic, no message
	return topicID(sum[:])
}

// scope is the frame behind a hello of [TopicsID]: what is compared.
type scope struct {
	cut    int64     // of the mark that the question asks for; 0 in the answer
	mark   mark      // of the side that answers: an earlier one in the question, a new one in the answer
	topics []topicID // of the side that began in the question, of both in the answer
}

func newScope(cut int64, m mark, topics []string) scope {
	s := scope{cut: cut, mark: m}
	for _, topic := range topics {
		s.topics = append(s.topics, idOf(topic))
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
	s.cut, s.mark.floor, s.mark.cut = r.number("cut"), r.number("floor of the mark"), r.number("cut of the mark")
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

// shared returns those of the topics that s names.
func (s scope) shared(topics []string) []string {
	named := make(map[topicID]bool, len(s.topics))
	for _, id := range s.topics {
		named[id] = true
	}
	return slices.DeleteFunc(slices.Clone(topics), func(topic string) bool { return !named[idOf(topic)] })
}

func (s *session) readScope() (scope, error) {
	body, err := s.expect(kindScope, maxScope)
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
	all    bool
	topics []string // sorted
}

func (s *Syncer) refresh(ctx context.Context) {
	if s.store.Refresh != nil {
		s.store.Refresh(ctx)
	}
}

// viewStore asks the store for its topics, and for those to show a peer that names none.
func (s *session) viewStore() {
	s.view = view{all: true}
	if s.store.Topics == nil {
		return
	}
	s.taken = slices.Sorted(slices.Values(s.store.Topics()))
	if s.scoped {
		s.view = view{topics: s.taken}
	} else if s.store.Shown != nil && !s.roster.isShownAll(s.peer) {
		s.view = view{topics: slices.Sorted(slices.Values(s.store.Shown(s.peer)))}
	}
}

// noteStored counts a message that the peer says this side lacks, and that the store has. As many as a
// session asks for would stall each one. They mean that the peer holds a topic which it is not shown.
func (s *session) noteStored() {
	if s.stored++; s.stored == s.opts.Ask && !s.scoped {
		s.roster.showAll(s.peer)
	}
}

// takes reports whether the session may bring messages on a topic.
func (s *session) takes(topic string) bool {
	topics := s.taken
	if s.scoped {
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
