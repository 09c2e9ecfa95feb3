package storesync

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"sync"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message"
)

var siteStoresync = counters.NewSite("storesync.storesync")

// Set is an ordered set of message keys, each with its pubsub topic if that is known. It is safe
// for concurrent use; the zero Set is empty. Methods that take a key need time in O(t log n) at
// most, for n keys on t topics.
type Set struct {
	mu        sync.RWMutex
	parts     []*part // no key is in two
	byTopic   map[string]*part
	snapshots uint64 // taken so far
}

// part has the keys of one topic, or those without a topic.
type part struct {
	topic          string
	tree           tree
	oldest, newest int64 // bounds of the timestamps in tree, which spare most searches for a key
}

// Add inserts the key of env's message with its topic. It computes the key unless that is known,
// and leaves out an ephemeral message. Its error is env's.
func (s *Set) Add(_ context.Context, env *message.Envelope) error {
	if counters.Enabled {
		defer counters.Label(env.Counts(), siteStoresync).End()
	}
	m, err := env.Message(siteStoresync)
	if err != nil {
		return fmt.Errorf("storesync: add: %w", err)
	}
	if m.GetEphemeral() {
		return nil
	}
	k, err := env.Key(siteStoresync)
	if err != nil {
		return fmt.Errorf("storesync: add: %w", err)
	}
	s.InsertOn(env.Topic(), k)
	return nil
}

// Insert adds k without a topic and returns true, or false if it was there.
func (s *Set) Insert(k message.Key) bool { return s.InsertOn("", k) }

// InsertOn adds k with a topic and returns true. If k was there, it is SetTopic and returns false.
func (s *Set) InsertOn(topic string, k message.Key) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.setTopic(topic, &k) {
		return false
	}
	s.part(topic).insert(&k, s.version())
	return true
}

// SetTopic gives k a topic, if it is in the set and has none.
func (s *Set) SetTopic(topic string, k message.Key) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.setTopic(topic, &k)
}

func (s *Set) setTopic(topic string, k *message.Key) (found bool) {
	p := s.find(k)
	if p != nil && p.topic == "" && topic != "" {
		p.remove(k, s.version())
		s.part(topic).insert(k, s.version())
	}
	return p != nil
}

// Delete removes k and returns true, or false if it was not there.
func (s *Set) Delete(k message.Key) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.find(&k)
	if p != nil {
		p.remove(&k, s.version())
	}
	return p != nil
}

// version returns the version of the trees that changes are made in.
func (s *Set) version() uint64 { return s.snapshots + 1 }

// Has reports whether k is in the set.
func (s *Set) Has(k message.Key) bool {
	_, ok := s.Topic(k)
	return ok
}

// Topic returns the topic of k, "" if it has none, and whether k is in the set.
func (s *Set) Topic(k message.Key) (topic string, ok bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if p := s.find(&k); p != nil {
		return p.topic, true
	}
	return "", false
}

// Topics returns the topics of the keys, in ascending order. "" stands for none.
func (s *Set) Topics() (topics []string) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, p := range s.parts {
		if p.tree.n > 0 {
			topics = append(topics, p.topic)
		}
	}
	slices.Sort(topics)
	return topics
}

// Len returns the number of keys.
func (s *Set) Len() (n int) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, p := range s.parts {
		n += p.tree.n
	}
	return n
}

// Keys yields the keys that are in the set when the loop begins, in ascending
// order. The loop's body may change the set, as may others.
func (s *Set) Keys() iter.Seq[message.Key] {
	return func(yield func(message.Key) bool) {
		s.snapshot(everyTopic, func(t *tree) (int, int) { return 0, t.n }).Keys()(yield)
	}
}

// Snapshot returns the keys with from <= timestamp < to, in Unix nanoseconds, that are in the
// set now. It leaves out those from before 1970, for which a [negentropy.Item] has no time.
// Snapshot copies nothing; the next change of each part of the set copies 5 KB.
func (s *Set) Snapshot(from, to int64) *Snapshot {
	return s.snapshot(everyTopic, between(from, to))
}

// SnapshotOf is Snapshot for the keys with one of these topics. "" stands for none.
func (s *Set) SnapshotOf(topics []string, from, to int64) *Snapshot {
	wanted := make(map[string]bool, len(topics))
	for _, topic := range topics {
		wanted[topic] = true
	}
	return s.snapshot(func(topic string) bool { return wanted[topic] }, between(from, to))
}

func everyTopic(string) bool { return true }

// between returns a function that finds the indices of a range of time in a tree.
func between(from, to int64) func(*tree) (int, int) {
	return func(t *tree) (int, int) {
		return t.rank(&message.Key{Timestamp: max(from, 0)}), t.rank(&message.Key{Timestamp: max(to, 0)})
	}
}

// snapshot returns a range of the trees of some topics. Later changes of the set do not reach them.
func (s *Set) snapshot(wanted func(topic string) bool, indices func(*tree) (from, to int)) *Snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.snapshots++
	snapshot := newSnapshot()
	for _, p := range s.parts {
		if wanted(p.topic) {
			from, to := indices(&p.tree)
			snapshot.add(p.tree, from, to)
		}
	}
	return snapshot
}

// find returns the part that has k, or nil. It looks in all: by RFC 14's hash, messages on two
// topics can have one key.
func (s *Set) find(k *message.Key) *part {
	for _, p := range s.parts {
		if p.oldest <= k.Timestamp && k.Timestamp <= p.newest && p.tree.has(k) {
			return p
		}
	}
	return nil
}

// part returns the part of a topic, which it adds if need be.
func (s *Set) part(topic string) *part {
	p := s.byTopic[topic]
	if p == nil {
		if s.byTopic == nil {
			s.byTopic = make(map[string]*part)
		}
		p = &part{topic: topic}
		s.byTopic[topic], s.parts = p, append(s.parts, p)
	}
	return p
}

// insert adds k, which is not in p.
func (p *part) insert(k *message.Key, version uint64) {
	if p.tree.n == 0 {
		p.oldest, p.newest = k.Timestamp, k.Timestamp
	}
	p.oldest, p.newest = min(p.oldest, k.Timestamp), max(p.newest, k.Timestamp)
	if right := p.tree.insert(k, version, true); right.n > 0 {
		root := tree{version: version, trees: append(make([]tree, 0, maxTrees), p.tree, right)}
		root.count()
		p.tree = root
	}
}

// remove deletes k, which is in p.
func (p *part) remove(k *message.Key, version uint64) {
	p.tree.remove(k, version)
	for len(p.tree.trees) == 1 {
		p.tree = p.tree.trees[0]
	}
	if p.tree.n > 0 && k.Timestamp == p.oldest {
		p.oldest = p.tree.at(0).Timestamp
	}
}
