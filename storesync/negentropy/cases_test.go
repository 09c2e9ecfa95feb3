package negentropy

import (
	"bytes"
	"math"
	"slices"
	"testing"

	"github.com/msgpath/msgpath/message"
)

// Ranges are split by item count, not by time. So items that are crowded into one millisecond, between two distant
// outliers, need no extra rounds.
func TestCrowdedTimestamps(t *testing.T) {
	const n = 10_000
	for name, timestamp := range map[string]func(i int) uint64{
		"one nanosecond":  func(int) uint64 { return 1e18 },
		"one millisecond": func(i int) uint64 { return 1e18 + uint64(i*100) },
		"a year":          func(i int) uint64 { return uint64(i) * 3e12 },
	} {
		items := make([]Item, n, n+2)
		for i := range items {
			items[i] = Item{Timestamp: timestamp(i), ID: idFor("crowd", i)}
		}
		items = append(items, Item{Timestamp: 0, ID: idFor("first", 0)}, Item{Timestamp: 1 << 62, ID: idFor("last", 0)})
		var a, b []Item
		for i, item := range items {
			if i%200 != 0 {
				a = append(a, item)
			}
			if i%200 != 100 {
				b = append(b, item)
			}
		}
		s := reconcile(t, vector(t, a), vector(t, b), Limits{}, Limits{})
		sameIDs(t, name, s.Have, minus(a, b))
		sameIDs(t, name, s.Need, minus(b, a))
		if s.rounds() > 3 { // each frame splits ranges 16 ways; after 3 splits they are small enough to list
			t.Errorf("%s: %d rounds", name, s.rounds())
		}
	}
}

// If a side refuses to store some items, each later session finds just those again, at the same cost. Remembering
// refusals is the caller's job.
func TestRefusedItems(t *testing.T) {
	shared := numbered(0, 500)
	a, b := append(numbered(600, 20), shared...), append(numbered(700, 20), shared...)
	refusedByA, refusedByB := b[3], a[3]
	var before transcript
	for session := range 4 {
		s := reconcile(t, vector(t, a), vector(t, b), Limits{}, Limits{})
		if session == 0 {
			sameIDs(t, "need", s.Need, minus(b, a))
			sameIDs(t, "have", s.Have, minus(a, b))
			a, b = transfer(a, b, s.Need, refusedByA), transfer(b, a, s.Have, refusedByB)
			continue
		}
		sameIDs(t, "need", s.Need, []message.Hash{refusedByA.ID})
		sameIDs(t, "have", s.Have, []message.Hash{refusedByB.ID})
		if session > 1 && !slices.EqualFunc(s.frames, before.frames, bytes.Equal) {
			t.Error("the session differs from the one before")
		}
		before = s
	}
}

// transfer returns a copy of dst, plus the items of src that ids lists. It leaves out the item skip.
func transfer(dst, src []Item, ids []message.Hash, skip Item) []Item {
	dst = slices.Clone(dst)
	for _, item := range src {
		if slices.Contains(ids, item.ID) && item != skip {
			dst = append(dst, item)
		}
	}
	return dst
}

// A range that starts and ends at the same bound holds no item, even if an item equals that bound.
func TestEmptyRanges(t *testing.T) {
	items := numbered(0, 100)
	for _, at := range []bound{{}, {Item: Item{Timestamp: 50}}, {Item: items[50], prefixLen: idSize}, infinity} {
		w := newWriter()
		w.writeSkip(at)
		w.writeFingerprint(at, Sum{}.Fingerprint(0)) // matches, so it is skipped
		w.writeIDList(at, nil, 0, 0)                 // answered with an empty id list
		w.writeFingerprint(at, Fingerprint{1})       // differs; answered with an empty id list
		_, r := newSides(t, vector(t, nil), vector(t, items), Limits{}, Limits{})
		got, err := r.Step(w.frame)
		want := newWriter()
		want.writeSkip(at)
		want.writeIDList(at, nil, 0, 0)
		want.writeIDList(at, nil, 0, 0)
		if err != nil || !bytes.Equal(got, want.frame) {
			t.Errorf("at %v: got %x, %v, want %x", at, got, err, want.frame)
		}
	}
}

// Both sides must index a message by the timestamp that it carries. If one side used the time of receipt, every session
// would exchange the same ids again, although both sets hold them.
func TestSidesMustIndexByMessageTimestamp(t *testing.T) {
	a, b := numbered(0, 300), numbered(100, 300)
	s := reconcile(t, vector(t, a), vector(t, b), Limits{}, Limits{})
	a, b = transfer(a, b, s.Need, Item{}), transfer(b, a, s.Have, Item{})
	for range 2 {
		s = reconcile(t, vector(t, a), vector(t, b), Limits{}, Limits{})
		if total, _ := s.bytes(); len(s.Have)+len(s.Need) > 0 || s.rounds() != 1 || len(s.frames[1]) != 1 {
			t.Errorf("after transfer: %d rounds, %d bytes, %d and %d ids", s.rounds(), total, len(s.Have), len(s.Need))
		}
	}
	for i := range b {
		b[i].Timestamp++
	}
	va, vb := vector(t, a), vector(t, b)
	if va.Fingerprint(0, va.Len()) != vb.Fingerprint(0, vb.Len()) {
		t.Error("fingerprints depend on timestamps")
	}
	for range 2 {
		s = reconcile(t, va, vb, Limits{}, Limits{})
		if total, _ := s.bytes(); total < len(a)*idSize {
			t.Errorf("shifted: %d bytes", total)
		}
		sameIDs(t, "an id on either side", s.Have, sortedIDs(s.Need))
	}
}

func TestLargeDifferenceInSmallFrames(t *testing.T) {
	limits := Limits{FrameBytes: MinFrameBytes, PeerFrameBytes: MinFrameBytes, Rounds: 60}
	items := numbered(0, 5000)
	for _, c := range [][2][]Item{{items, nil}, {nil, items}} {
		a, b := c[0], c[1]
		s := reconcile(t, vector(t, a), vector(t, b), limits, limits)
		sameIDs(t, "have", s.Have, minus(a, b))
		sameIDs(t, "need", s.Need, minus(b, a))
	}
}

func TestVector(t *testing.T) {
	items := numbered(0, 10)
	slices.Reverse(items)
	v, err := NewVector(items)
	if err != nil {
		t.Fatal(err)
	}
	for i, item := range numbered(0, 10) {
		if v.At(i) != item || v.Find(item) != i {
			t.Errorf("item %d is %v, found at %d", i, v.At(i), v.Find(item))
		}
	}
	for _, c := range []struct {
		at   Item
		want int
	}{
		{Item{}, 0},
		{Item{Timestamp: 5}, 5},
		{Item{Timestamp: 5, ID: message.Hash(slices.Repeat([]byte{0xff}, idSize))}, 6},
		{Item{Timestamp: 10}, 10},
		{Item{Timestamp: Infinity}, 10},
	} {
		if got := v.Find(c.at); got != c.want {
			t.Errorf("Find %v is %d, want %d", c.at, got, c.want)
		}
	}
	if _, err := NewVector(append(numbered(0, 10), items[4])); err == nil {
		t.Error("an item twice: no error")
	}
	if _, err := NewVector([]Item{{Timestamp: Infinity}}); err == nil {
		t.Error("an item at infinity: no error")
	}
	if _, err := NewVector([]Item{{Timestamp: 1}, {Timestamp: 2}}); err != nil {
		t.Errorf("an id at two timestamps: %v", err)
	}
}

func TestItemOf(t *testing.T) {
	for _, timestamp := range []int64{0, 1, math.MaxInt64} {
		k := message.Key{Timestamp: timestamp, Hash: message.Hash{1}}
		if got, err := ItemOf(k); err != nil || got != (Item{Timestamp: uint64(timestamp), ID: k.Hash}) {
			t.Errorf("%v: got %v, %v", k, got, err)
		}
	}
	for _, timestamp := range []int64{-1, math.MinInt64} {
		if got, err := ItemOf(message.Key{Timestamp: timestamp}); err == nil {
			t.Errorf("%d: got %v", timestamp, got)
		}
	}
}
