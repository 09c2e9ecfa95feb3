package storesync

import (
	"bytes"
	"math"
	"slices"
	"sync"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/storesync/negentropy"
	"github.com/msgpath/msgpath/test/locktest"
)

func key(timestamp int64, n int) message.Key {
	return message.Key{Timestamp: timestamp, Hash: message.Hash{byte(n >> 16), byte(n >> 8), byte(n)}}
}

// checkSet fails unless s holds exactly the keys of model, and its tree is well formed.
func checkSet(t rapid.TB, s *Set, model map[message.Key]bool) {
	t.Helper()
	keys := slices.Collect(s.Keys())
	for i, k := range keys {
		if !model[k] || i > 0 && !less(&keys[i-1], &k) {
			t.Fatalf("key %d is %v, which is not there or not above the one before", i, k)
		}
	}
	if len(keys) != len(model) || s.Len() != len(model) {
		t.Fatalf("%d keys and Len %d, want %d", len(keys), s.Len(), len(model))
	}
	checkTree(t, &s.partitionFor("").tree)
	if len(s.partitionFor("").tree.children) == 1 {
		t.Fatal("the root has one child")
	}
}

func sameKeys(t rapid.TB, got, want []message.Key) {
	t.Helper()
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			t.Fatalf("key %d is %v, want %v", i, got[i], want[i])
		}
	}
	if len(got) != len(want) {
		t.Fatalf("got %d keys, want %d", len(got), len(want))
	}
}

// checkTree checks the B+tree invariants of tr and its subtrees, and returns tr's keys and height.
func checkTree(t rapid.TB, tr *tree) (keys []message.Key, height int) {
	t.Helper()
	if tr.size() > tr.capacity() || len(tr.keys) > 0 && len(tr.children) > 0 {
		t.Fatalf("a tree of %d keys and %d trees", len(tr.keys), len(tr.children))
	}
	keys = slices.Clone(tr.keys)
	for i := range tr.children {
		part, h := checkTree(t, &tr.children[i])
		if len(part) == 0 || height > 0 && h+1 != height {
			t.Fatalf("tree %d has %d keys and is %d high, another %d", i, len(part), h, height-1)
		}
		if low := tr.children[i].low; i > 0 && (!less(&keys[len(keys)-1], &low) || less(&part[0], &low)) {
			t.Fatalf("low %v of tree %d does not separate %v and %v", low, i, keys[len(keys)-1], part[0])
		}
		keys, height = append(keys, part...), h+1
	}
	var sum negentropy.Sum
	for i := range keys {
		sum.Add(&keys[i].Hash)
	}
	if tr.numKeys != len(keys) || tr.sum != sum {
		t.Fatalf("a tree of %d keys says %d, or another sum", len(keys), tr.numKeys)
	}
	return keys, height
}

// snapshotCase is a snapshot with its expected contents.
type snapshotCase struct {
	*Snapshot
	keys []message.Key
	want *negentropy.Vector
}

// takeSnapshot takes a snapshot of s, and derives its expected contents from model.
func takeSnapshot(t rapid.TB, s *Set, model map[message.Key]bool, from, to int64) snapshotCase {
	t.Helper()
	k := snapshotCase{Snapshot: s.Snapshot(from, to)}
	for key := range model {
		if from <= key.Timestamp && key.Timestamp < to && key.Timestamp >= 0 {
			k.keys = append(k.keys, key)
		}
	}
	slices.SortFunc(k.keys, message.Key.Compare)
	k.want = vector(t, k.keys)
	return k
}

func vector(t rapid.TB, keys []message.Key) *negentropy.Vector {
	t.Helper()
	var items []negentropy.Item
	for _, key := range keys {
		item, err := negentropy.ItemOf(key)
		if err != nil {
			t.Fatal(err)
		}
		items = append(items, item)
	}
	v, err := negentropy.NewVector(items)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// check fails unless the snapshot holds k.keys, and agrees with k.want on the index range [from, to) and on Find(item).
func (k snapshotCase) check(t rapid.TB, from, to int, item negentropy.Item) {
	t.Helper()
	sameKeys(t, slices.Collect(k.Keys()), k.keys)
	if k.Len() != len(k.keys) {
		t.Fatalf("Len is %d, want %d", k.Len(), len(k.keys))
	}
	for i := from; i < to; i++ {
		if got, want := k.At(i), k.want.At(i); got != want {
			t.Fatalf("item %d is %v, want %v", i, got, want)
		}
	}
	if got, want := k.Fingerprint(from, to), k.want.Fingerprint(from, to); got != want {
		t.Fatalf("items %d to %d of %d: fingerprint %x, want %x", from, to, k.Len(), got, want)
	}
	if got, want := k.Find(item), k.want.Find(item); got != want {
		t.Fatalf("%d items are below %v, want %d", got, item, want)
	}
}

func TestZeroSet(t *testing.T) {
	var s Set
	if s.Has(key(0, 0)) || s.Delete(key(0, 0)) {
		t.Fatal("the zero Set holds a key")
	}
	takeSnapshot(t, &s, nil, math.MinInt64, math.MaxInt64).check(t, 0, 0, negentropy.Item{Timestamp: 1})
	checkSet(t, &s, nil)
}

// behavesLikeMap applies random inserts and deletes to a Set and a map, and compares them. The key space is small, so
// that many keys repeat. Snapshots taken along the way must not change.
func behavesLikeMap(t *rapid.T) {
	var s Set
	model := make(map[message.Key]bool)
	var snapshots []snapshotCase
	timestamp := rapid.SampledFrom([]int64{0, 1, 2, -1, math.MinInt64, math.MaxInt64 - 1, math.MaxInt64})
	change := func(op func(t *rapid.T, k message.Key)) func(*rapid.T) {
		return func(t *rapid.T) {
			stamp, step := timestamp.Draw(t, "timestamp"), rapid.SampledFrom([]int{1, -1, 7919}).Draw(t, "step")
			from, n := rapid.IntRange(0, 499).Draw(t, "from"), rapid.IntRange(1, 500).Draw(t, "n")
			for i := range n {
				op(t, key(stamp, ((from+i*step)%500+500)%500))
			}
		}
	}
	t.Repeat(map[string]func(*rapid.T){
		"insert": change(func(t *rapid.T, k message.Key) {
			if s.Has(k) != model[k] || s.Insert(k) == model[k] {
				t.Fatalf("has or insert of %v is not %v", k, model[k])
			}
			model[k] = true
		}),
		"delete": change(func(t *rapid.T, k message.Key) {
			if s.Delete(k) != model[k] {
				t.Fatalf("delete of %v is not %v", k, model[k])
			}
			delete(model, k)
		}),
		"snapshot": func(t *rapid.T) {
			from, to := timestamp.Draw(t, "from"), timestamp.Draw(t, "to")
			snapshots = append(snapshots, takeSnapshot(t, &s, model, from, to))
			snapshots = snapshots[max(len(snapshots)-4, 0):]
		},
		"": func(t *rapid.T) {
			checkSet(t, &s, model)
			for _, k := range snapshots {
				from := rapid.IntRange(0, k.Len()).Draw(t, "from")
				to := rapid.IntRange(from, k.Len()).Draw(t, "to")
				stamp := rapid.SampledFrom([]uint64{0, 1, 2, 3, math.MaxInt64 - 1, math.MaxInt64, 1 << 63, negentropy.Infinity}).Draw(t, "stamp")
				k.check(t, from, to, negentropy.Item{Timestamp: stamp, ID: key(0, rapid.IntRange(0, 500).Draw(t, "id")).Hash})
			}
		},
	})
}

func TestSetIsAMap(t *testing.T) { rapid.Check(t, behavesLikeMap) }

func FuzzSetIsAMap(f *testing.F) {
	for seed := range byte(4) {
		f.Add(bytes.Repeat([]byte{seed, 3 * seed, 71 * seed, 0, 0, 0, 0, 0}, 500))
	}
	f.Fuzz(rapid.MakeFuzz(behavesLikeMap))
}

// Inserting a known key and deleting an unknown one change nothing
// (waku-org/nwaku#3007).
func TestRepeatsChangeNothing(t *testing.T) {
	var s Set
	fingerprint := func() negentropy.Fingerprint {
		all := s.Snapshot(0, math.MaxInt64)
		return all.Fingerprint(0, all.Len())
	}
	a, b := key(1, 1), key(1, 2)
	model := map[message.Key]bool{a: true}
	if !s.Insert(a) {
		t.Fatal("insert of a new key returned false")
	}
	before := fingerprint()
	if s.Insert(a) || s.Delete(b) || fingerprint() != before {
		t.Fatal("wrong answer, or another fingerprint")
	}
	checkSet(t, &s, model)
	if !s.Insert(b) || fingerprint() == before || !s.Delete(b) || s.Delete(b) || fingerprint() != before {
		t.Fatal("wrong answer, or fingerprint")
	}
	if !s.Delete(a) || s.Delete(a) || fingerprint() != (negentropy.Sum{}).Fingerprint(0) {
		t.Fatal("wrong answer, or fingerprint")
	}
	checkSet(t, &s, nil)
}

func countLeaves(t *tree) (n int) {
	for i := range t.children {
		n += countLeaves(&t.children[i])
	}
	return max(n, 1)
}

// Leaves must not waste memory. Ascending inserts fill them completely, deleting most keys merges them, and deleting
// all keys leaves no branch.
func TestLeavesWasteNoMemory(t *testing.T) {
	var s Set
	const n = 2 * maxChildren * maxLeafKeys
	model := make(map[message.Key]bool)
	for i := range n {
		s.Insert(key(int64(i), 0))
		model[key(int64(i), 0)] = true
	}
	checkSet(t, &s, model)
	if got := countLeaves(&s.partitionFor("").tree); got != 2*maxChildren {
		t.Errorf("%d leaves for %d full ones", got, 2*maxChildren)
	}
	for i := range n {
		if i%40 != 0 {
			s.Delete(key(int64(i), 0))
			delete(model, key(int64(i), 0))
		}
	}
	checkSet(t, &s, model)
	if got := countLeaves(&s.partitionFor("").tree); got > len(model)/(maxLeafKeys*3/8)+1 {
		t.Errorf("%d leaves for %d keys", got, s.Len())
	}
	for i := range n {
		s.Delete(key(int64(i), 0))
	}
	checkSet(t, &s, nil)
	if s.partitionFor("").tree.children != nil {
		t.Error("an empty set is a branch")
	}
}

// Keys that are inserted in descending order, just after the end of a full leaf, must not each get a new leaf.
func TestDescendingInsertsAfterAFullLeaf(t *testing.T) {
	var s Set
	model := make(map[message.Key]bool)
	insert := func(k message.Key) {
		s.Insert(k)
		model[k] = true
	}
	for i := range 10 * maxLeafKeys {
		insert(key(int64(i), 0))
	}
	for n := 5000; n > 0; n-- {
		insert(key(3*maxLeafKeys-1, n))
	}
	checkSet(t, &s, model)
	if got := countLeaves(&s.partitionFor("").tree); got > 10+2*5000/maxLeafKeys+2 {
		t.Errorf("%d leaves for %d keys", got, s.Len())
	}
}

// An inner tree node ignores its first child's lower bound (tree.low), so that child can hold smaller keys. When a
// merge gives the child a left sibling, the bound must be corrected, or lookups would miss those keys.
func TestMergedBranchesKeepTheirKeys(t *testing.T) {
	var s Set
	model := make(map[message.Key]bool)
	for i := range 2 * maxChildren * maxLeafKeys {
		s.Insert(key(int64(i), 0))
		model[key(int64(i), 0)] = true
	}
	remove := func(fromLeaf, toLeaf int) {
		for i := fromLeaf * maxLeafKeys; i < toLeaf*maxLeafKeys; i++ {
			s.Delete(key(int64(i), 0))
			delete(model, key(int64(i), 0))
		}
	}
	remove(maxChildren, maxChildren+1)
	again := key(maxChildren*maxLeafKeys+5, 0)
	s.Insert(again)
	model[again] = true
	if second := s.partitionFor("").tree.children[1]; !less(&again, &second.children[0].low) {
		t.Fatalf("the second branch begins with a low of %v", second.children[0].low)
	}
	remove(5, maxChildren)
	remove(maxChildren+5, 2*maxChildren)
	checkSet(t, &s, model)
	if s.partitionFor("").tree.children[0].children != nil {
		t.Error("the branches were not joined")
	}
}

func TestKeysWhileTheBodyChangesTheSet(t *testing.T) {
	var s Set
	for i := range 1000 {
		s.Insert(key(int64(2*i), 0))
	}
	var got []message.Key
	for k := range s.Keys() {
		got = append(got, k)
		s.Delete(k)
		s.Insert(key(k.Timestamp-1, 1)) // at a position that the loop has passed
	}
	if len(got) != 1000 || !slices.IsSortedFunc(got, message.Key.Compare) || s.Len() != 1000 {
		t.Fatalf("got %d keys, sorted %v; %d left", len(got), slices.IsSortedFunc(got, message.Key.Compare), s.Len())
	}
}

// While goroutines insert and delete other keys, Keys yields each untouched key once and in order.
func TestKeysDuringConcurrentWrites(t *testing.T) {
	const stay = 2000
	var s Set
	for i := range stay {
		s.Insert(key(int64(3*i), 0))
	}
	stop := make(chan struct{})
	var wait sync.WaitGroup
	for offset := range int64(2) {
		wait.Go(func() {
			for i := int64(0); ; i++ {
				select {
				case <-stop:
					return
				default:
				}
				k := key(i*7919%stay*3+1+offset, 0)
				s.Insert(k)
				s.Delete(k)
			}
		})
	}
	for range 20 {
		stayed, last := 0, key(math.MinInt64, 0)
		for k := range s.Keys() {
			if k.Compare(last) <= 0 {
				t.Errorf("%v after %v", k, last)
			}
			if last = k; k.Timestamp%3 == 0 {
				stayed++
			}
		}
		if stayed != stay {
			t.Errorf("saw %d of the %d keys that stay", stayed, stay)
		}
	}
	close(stop)
	wait.Wait()
}

func TestAdd(t *testing.T) {
	counts := counters.New()
	wrap := func(m *pb.WakuMessage) *message.Envelope {
		data, err := proto.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		return message.Wrap(counts, message.Format{Decoder: message.Aliasing}, "topic", data)
	}
	m := &pb.WakuMessage{Payload: []byte("hello"), ContentTopic: "t", Timestamp: proto.Int64(7), Meta: []byte("m")}
	var s Set
	for range 2 {
		if err := s.Add(t.Context(), wrap(m)); err != nil {
			t.Fatal(err)
		}
	}
	checkSet(t, &s, map[message.Key]bool{{Timestamp: 7, Hash: message.Blake3.Sum("topic", m)}: true})
	if counters.Enabled {
		got := counters.Load(counts)
		if len(got) != 1 || got[0].Site != locktest.SiteName(siteStoresync) || got[0].Hashes != 2 || got[0].HashedBytes != 12 {
			t.Fatalf("counted %+v", got)
		}
	}
	if err := s.Add(t.Context(), wrap(&pb.WakuMessage{ContentTopic: "t", Ephemeral: new(true)})); err != nil {
		t.Fatal(err)
	}
	if err := s.Add(t.Context(), wrap(&pb.WakuMessage{})); err == nil {
		t.Fatal("a message without content topic was added")
	}
	if s.Len() != 1 {
		t.Fatalf("%d keys, want 1", s.Len())
	}
}
