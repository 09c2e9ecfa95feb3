package storesync

import (
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"testing"

	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/storesync/negentropy"
)

// A snapshot that is taken and read during concurrent writes shows one state of the set, and never changes.
func TestSnapshotsDuringConcurrentWrites(t *testing.T) {
	const window = 4000
	var s Set
	for i := range window {
		s.Insert(key(int64(2*i), 0))
	}
	done := make(chan struct{})
	var writers, readers sync.WaitGroup
	for w := range int64(2) {
		writers.Go(func() {
			for i := int64(0); ; i++ {
				select {
				case <-done:
					return
				default:
				}
				at := (i*7919%window)*4 + 2*w + 1
				s.Insert(key(at, 1))
				s.Insert(key(at, 2))
				s.Delete(key(at, 1))
				s.Delete(key(at, 2))
			}
		})
	}
	for r := range uint64(3) {
		readers.Go(func() {
			random := rand.New(rand.NewPCG(r, 0))
			for range 50 {
				from := random.Int64N(window)
				snapshot := s.Snapshot(from, from+window)
				checkState(t, snapshot, from, from+window)
			}
		})
	}
	readers.Wait()
	close(done)
	writers.Wait()
	checkTree(t, &s.partitionFor("").tree)
}

// checkState reads s twice, and fails unless all its methods agree on one state. That state must have each even
// timestamp in [from, to) below 8000, and at most four other keys: two for each writer.
func checkState(t *testing.T, s *Snapshot, from, to int64) {
	t.Helper()
	first := slices.Collect(s.Keys())
	for range 2 {
		even, sum, at := 0, negentropy.Sum{}, 0
		for k := range s.Keys() {
			item := s.At(at)
			if k != first[at] || int64(item.Timestamp) != k.Timestamp || item.ID != k.Hash || s.Find(item) != at {
				t.Errorf("key %d is %v and was %v; item %v found at %d", at, k, first[at], item, s.Find(item))
				return
			}
			if k.Timestamp%2 == 0 {
				even++
			}
			at++
			sum.Add(&k.Hash)
		}
		want := int((min(to, 8000)+1)/2 - (from+1)/2)
		if at != s.Len() || even != want || at-even > 4 || s.Fingerprint(0, at) != sum.Fingerprint(at) {
			t.Errorf("%d keys of %d, %d of them even, want %d, and at most 4 others; or another fingerprint", at, s.Len(), even, want)
		}
	}
}

// An index outside a snapshot must panic, although the underlying tree has a key at that position.
func TestIndexOutsideASnapshot(t *testing.T) {
	s := setOf(randomKeys(1000))
	snapshot := s.Snapshot(100_000, 200_000)
	if snapshot.Len() != 100 {
		t.Fatalf("%d items, want 100", snapshot.Len())
	}
	for name, f := range map[string]func(){
		"At(-1)":              func() { snapshot.At(-1) },
		"At(100)":             func() { snapshot.At(100) },
		"Fingerprint(-1, 5)":  func() { snapshot.Fingerprint(-1, 5) },
		"Fingerprint(5, 4)":   func() { snapshot.Fingerprint(5, 4) },
		"Fingerprint(0, 101)": func() { snapshot.Fingerprint(0, 101) },
	} {
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("%s did not panic", name)
				}
			}()
			f()
		}()
	}
}

func TestKeysStopsAtBreak(t *testing.T) {
	keys := randomKeys(1000)
	s := setOf(keys)
	for _, n := range []int{1, maxLeafKeys, maxLeafKeys + 1, 700} {
		var got []message.Key
		for k := range s.Snapshot(0, math.MaxInt64).Keys() {
			if got = append(got, k); len(got) == n {
				break
			}
		}
		sameKeys(t, got, keys[:n])
	}
}

func allocatedBytes(f func()) float64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return float64(after.TotalAlloc - before.TotalAlloc)
}

// Ascending inserts allocate little more than the 40 bytes of each key, which also bounds the set's memory. An insert
// after a snapshot copies only a few tree nodes.
func TestInsertsUseLittleMemory(t *testing.T) {
	const n = 200_000
	keys := randomKeys(n)
	var s *Set
	if got := allocatedBytes(func() { s = setOf(keys) }) / n; got > 45 { // 41.4 measured; 48-byte keys take 50
		t.Errorf("in ascending order: %.1f bytes a key", got)
	}
	if got := testing.AllocsPerRun(1000, func() {
		k := message.Key{Timestamp: n / 2 * 1000}
		s.Insert(k)
		s.Delete(k)
	}); got > 0 {
		t.Errorf("to insert and delete a key: %v allocations", got)
	}
	if got := testing.AllocsPerRun(1000, func() {
		snapshot := s.Snapshot(0, math.MaxInt64)
		snapshot.Fingerprint(n/3, n/2)
		snapshot.Find(snapshot.At(n / 5))
	}); got > 1 {
		t.Errorf("to take a snapshot and ask it: %v allocations", got)
	}
	next := int64(0)
	if got := testing.AllocsPerRun(1000, func() {
		s.Snapshot(0, math.MaxInt64)
		next += 7919
		s.Insert(message.Key{Timestamp: next*1000%n*1000 + 1})
	}); got > 6 {
		t.Errorf("to take a snapshot and insert a key: %v allocations", got)
	}
	rand.New(rand.NewPCG(3, 4)).Shuffle(n, func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	if got := allocatedBytes(func() { s = setOf(keys) }) / n; got > 65 { // 60 measured; 48-byte keys take 72
		t.Errorf("in random order: %.1f bytes a key", got)
	}
}
