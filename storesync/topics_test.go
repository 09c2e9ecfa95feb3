package storesync

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/storesync/negentropy"
)

// A snapshot of several topics behaves like one sorted list of their keys, whatever the order of the queries.
func TestSnapshotOfTopics(t *testing.T) {
	const n, from, to = 3 * maxKeysPerSort, 100_000, 2 * maxKeysPerSort * 1000
	random := rand.New(rand.NewPCG(5, 6))
	for name, topicOf := range map[string]func(i int) int{
		"mixed":             func(int) int { return random.IntN(5) },
		"one after another": func(i int) int { return i * 40 / n },
		"one busy":          func(int) int { return max(0, random.IntN(400)-390) },
	} {
		t.Run(name, func(t *testing.T) {
			var s Set
			var topics []string
			var want []message.Key
			var items []negentropy.Item
			for i, k := range randomKeys(n) {
				k.Timestamp -= k.Timestamp % 3000 // keys share timestamps, so hashes affect the order too
				topic := fmt.Sprint(topicOf(i))
				if s.InsertOn(topic, k); topic == "2" || k.Timestamp < from || k.Timestamp >= to {
					continue
				}
				topics, want = append(topics, topic), append(want, k)
				items = append(items, negentropy.Item{Timestamp: uint64(k.Timestamp), ID: k.Hash})
			}
			slices.SortFunc(want, message.Key.Compare)
			list, err := negentropy.NewVector(items)
			if err != nil {
				t.Fatal(err)
			}
			got := s.SnapshotOf(topics, from, to)
			s.Delete(want[0])
			sameKeys(t, slices.Collect(got.Keys()), want)
			for range 500 {
				i := random.IntN(len(want) - 1)
				j := i + random.IntN(len(want)-i+1)
				bound := negentropy.Item{Timestamp: random.Uint64N(n * 1000)}
				if got.At(i) != list.At(i) || got.At(i+1) != list.At(i+1) || got.Find(list.At(i)) != i ||
					got.Find(bound) != list.Find(bound) || got.Fingerprint(i, j) != list.Fingerprint(i, j) {
					t.Fatalf("items %d to %d, or the place of %d, differ from the list's", i, j, bound.Timestamp)
				}
			}
		})
	}
}

// A key is in the set once, with the first topic that it was given.
func TestKeyKeepsItsFirstTopic(t *testing.T) {
	var s Set
	keys := randomKeys(4)
	s.Insert(keys[0])
	s.Insert(keys[1])
	s.InsertOn("a", keys[2])
	if s.InsertOn("b", keys[0]) || s.InsertOn("b", keys[2]) || s.Insert(keys[2]) {
		t.Error("a key was inserted twice")
	}
	s.SetTopic("c", keys[1])
	s.SetTopic("c", keys[2])
	s.SetTopic("c", keys[3])
	for i, want := range []string{"b", "c", "a", ""} {
		if got, ok := s.Topic(keys[i]); got != want || ok != (i < 3) {
			t.Errorf("key %d: topic %q, %v, want %q", i, got, ok, want)
		}
	}
	sameKeys(t, slices.Collect(s.Keys()), keys[:3])
	if !s.Delete(keys[1]) || s.Len() != 2 || !slices.Equal(s.Topics(), []string{"a", "b"}) {
		t.Errorf("after a deletion: %d keys on %q", s.Len(), s.Topics())
	}
}
