package negentropy

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestLimitsValidate(t *testing.T) {
	for _, n := range []int{0, MinFrameBytes, MinFrameBytes + 1} {
		if err := (Limits{FrameBytes: n}).Validate(); err != nil {
			t.Errorf("FrameBytes %d: %v", n, err)
		}
	}
	for _, n := range []int{100, MinFrameBytes - 1} {
		if _, err := NewResponder(&Vector{}, Limits{FrameBytes: n}); err == nil {
			t.Errorf("FrameBytes %d: no error", n)
		}
	}
	_, err := NewInitiator(&Vector{}, Limits{FrameBytes: -1, PeerFrameBytes: -1, PeerRanges: -1, PeerIDs: -1, Need: -1, Rounds: -1})
	for _, name := range []string{" FrameBytes", "PeerFrameBytes", "PeerRanges", "PeerIDs", "Need", "Rounds"} {
		if err == nil || !strings.Contains(err.Error(), name+" -1 is negative") {
			t.Errorf("%s is not in: %v", name, err)
		}
	}
}

// Each limit on a peer's frame accepts limit-1 and limit, and rejects limit+1.
func TestLimits(t *testing.T) {
	const limit = 10
	ids := func(lists ...int) []byte { // builds a frame with one list of unknown ids per given length
		w := newWriter()
		for i, n := range lists {
			w.writeIDList(bound{Item: Item{Timestamp: uint64(100 + i)}}, vector(t, numbered(1000*(i+1), n)), 0, n)
		}
		return w.frame
	}
	ranges := func(n int) []byte {
		w := newWriter()
		for range n {
			w.writeSkip(infinity)
		}
		return w.frame
	}
	for _, c := range []struct {
		name          string
		limits        Limits
		frame         func(n int) []byte
		initiatorOnly bool
	}{
		{"bytes", Limits{PeerFrameBytes: limit}, func(n int) []byte { return append(ranges(1), make([]byte, n-4)...) }, false},
		{"ranges", Limits{PeerRanges: limit}, ranges, false},
		{"ids", Limits{PeerIDs: limit}, func(n int) []byte { return ids(n) }, false},
		{"ids", Limits{PeerIDs: limit}, func(n int) []byte { return ids(3, n-3) }, false},
		{"ids in need", Limits{Need: limit}, func(n int) []byte { return ids(n-4, 4) }, true},
	} {
		for _, n := range []int{limit - 1, limit, limit + 1} {
			responder, initiator := stepBothSides(t, c.frame(n), c.limits)
			if want := n > limit; errors.Is(initiator, ErrLimit) != want || errors.Is(responder, ErrLimit) != (want && !c.initiatorOnly) {
				t.Errorf("%d %s, limit %d: responder %v, initiator %v", n, c.name, limit, responder, initiator)
			}
			if n > limit && !strings.Contains(initiator.Error(), " 11 "+c.name+", limit 10") {
				t.Errorf("error says %q", initiator)
			}
		}
	}
}

// Each side accepts Limits.Rounds frames and then fails, so a peer cannot keep a session going for ever.
func TestRoundsAreLimited(t *testing.T) {
	const limit = 10
	v := vector(t, numbered(0, 40))
	i, r := newSides(t, v, v, Limits{Rounds: limit}, Limits{Rounds: limit})
	if _, err := i.Start(); err != nil {
		t.Fatal(err)
	}
	w := newWriter()
	w.writeFingerprint(infinity, Fingerprint{1}) // never matches, so the session never ends
	for round := 1; round <= limit+1; round++ {
		out, errR := r.Step(w.frame)
		_, diff, errI := i.Step(w.frame)
		if round <= limit && (out == nil || errR != nil || errI != nil) {
			t.Fatalf("round %d: %v, %v", round, errR, errI)
		}
		if round > limit && (!errors.Is(errR, ErrLimit) || !errors.Is(errI, ErrLimit)) {
			t.Fatalf("round %d: %v, %v", round, errR, errI)
		}
		if diff.Have != nil || diff.Need != nil {
			t.Fatalf("round %d: found %v", round, diff)
		}
	}
}

// Each id is reported once, however often the peer names it.
func TestReportedOnce(t *testing.T) {
	own, foreign := numbered(0, 3), numbered(50, 2)
	i, _ := newSides(t, vector(t, own), vector(t, nil), Limits{Need: 2}, Limits{})
	if _, err := i.Start(); err != nil {
		t.Fatal(err)
	}
	w := newWriter()
	w.writeIDList(bound{Item: Item{Timestamp: 10}}, vector(t, slices.Concat(own[:1], foreign)), 0, 3)
	w.writeIDList(infinity, vector(t, foreign), 0, 2)
	w.writeFingerprint(infinity, Fingerprint{1}) // so that there is a next step
	_, diff, err := i.Step(w.frame)
	if err != nil {
		t.Fatal(err)
	}
	sameIDs(t, "have", diff.Have, minus(own[1:], nil))
	sameIDs(t, "need", diff.Need, minus(foreign, nil))
	if out, diff, err := i.Step(w.frame); out == nil || err != nil || len(diff.Have)+len(diff.Need) > 0 {
		t.Errorf("again: got %x, %v, %v", out, diff, err)
	}
}

func TestNoDiffWithAnError(t *testing.T) {
	i, _ := newSides(t, vector(t, numbered(0, 3)), vector(t, nil), Limits{}, Limits{})
	if _, err := i.Start(); err != nil {
		t.Fatal(err)
	}
	w := newWriter()
	w.writeIDList(infinity, vector(t, numbered(50, 2)), 0, 2)
	if _, diff, err := i.Step(append(w.frame, 0)); err == nil || diff.Have != nil || diff.Need != nil {
		t.Errorf("got %v, %v", diff, err)
	}
}

// When the answer for a range does not fit, the frame ends with one fingerprint of the items after that range. If the
// peer has no items in the range, the fingerprint must include the range, or it could match although the sets differ.
func TestFullFrameKeepsWhatThePeerLacks(t *testing.T) {
	const groups, perGroup = 13, 40
	var items []Item
	for g := range groups {
		for k := range perGroup {
			items = append(items, Item{Timestamp: uint64(g), ID: idFor("group", g*perGroup+k)})
		}
	}
	set := vector(t, items)
	for _, theirs := range []struct {
		name        string
		fingerprint Fingerprint
		from        int // index of the first item that the final fingerprint must cover
	}{
		{"none", Sum{}.Fingerprint(0), 12 * perGroup},
		{"others", Fingerprint{1}, groups * perGroup},
	} {
		w := newWriter()
		for g := 1; g < groups; g++ {
			w.writeFingerprint(bound{Item: Item{Timestamp: uint64(g)}}, Fingerprint{1})
		}
		w.writeFingerprint(infinity, theirs.fingerprint)
		_, r := newSides(t, set, set, Limits{}, Limits{FrameBytes: MinFrameBytes})
		out, err := r.Step(w.frame)
		if err != nil {
			t.Fatal(err)
		}
		in := reader{frame: out, off: 1, limits: Limits{}.withDefaults()}
		var before, last frameRange
		for in.more() {
			before = last
			if last, err = in.readRange(); err != nil {
				t.Fatal(err)
			}
		}
		if before.end != (bound{Item: Item{Timestamp: 12}}) || last.mode != modeFingerprint || last.end != infinity {
			t.Fatalf("%s: %d bytes end with %v, %v", theirs.name, len(out), before, last)
		}
		if want := set.Fingerprint(theirs.from, set.Len()); last.fingerprint != want {
			t.Errorf("%s: the last fingerprint is %x, want %x", theirs.name, last.fingerprint, want)
		}
	}
}

// The first frame splits the set into 16 ranges (buckets), and only one side has items in the last one. Those items
// must be found even if a frame fills up just before that bucket. The loops vary the encoded size to hit that case.
func TestLastRangeDoesNotFit(t *testing.T) {
	const perPart, parts = 32, 16 // each of the 16 buckets has 16 parts of 32 items
	for largeGapParts := 116; largeGapParts < 126; largeGapParts++ {
		for mediumGapParts := range 4 {
			var a, b []Item
			now := uint64(1)
			for i := range perPart * parts * numBuckets {
				bucket, part := i/(perPart*parts), i/perPart%parts
				gap := uint64(1)
				switch n := (bucket-3)*parts + part; { // larger gaps make the encoded bounds longer
				case n >= 0 && n < largeGapParts:
					gap = 1000
				case n >= largeGapParts && n < largeGapParts+mediumGapParts:
					gap = 100
				}
				now += gap
				item := Item{Timestamp: now, ID: idFor("part", i)}
				a = append(a, item)
				last := i%(perPart*parts) == perPart*parts-1
				if bucket < 3 || bucket < 15 && !last {
					b = append(b, item)
				}
			}
			limits := Limits{FrameBytes: MinFrameBytes}
			va, vb := vector(t, a), vector(t, b)
			there, back := reconcile(t, va, vb, limits, limits), reconcile(t, vb, va, limits, limits)
			sameIDs(t, "have", there.Have, minus(a, b))
			sameIDs(t, "need", back.Need, minus(a, b))
		}
	}
}
