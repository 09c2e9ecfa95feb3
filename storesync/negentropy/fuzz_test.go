package negentropy

import (
	"bytes"
	"encoding/hex"
	"slices"
	"testing"
)

// fuzzItems returns two sets of about 90 items that mostly overlap.
func fuzzItems() (a, b []Item) { return numbered(0, 90), append(numbered(10, 90), numbered(0, 1)...) }

func addSeedFrames(f *testing.F) {
	for _, m := range readReference(f).Malformed {
		frame, err := hex.DecodeString(m.Hex)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(frame)
	}
	a, b := fuzzItems()
	for _, frame := range reconcile(f, vector(f, a), vector(f, b), Limits{}, Limits{}).frames {
		f.Add(frame)
	}
}

// FuzzFrame parses arbitrary bytes as a frame. Its ranges must encode to the same bytes again. Neither side of a
// session may panic on the frame, or answer with more than FrameBytes.
func FuzzFrame(f *testing.F) {
	addSeedFrames(f)
	a, b := fuzzItems()
	va, vb := vector(f, a), vector(f, b)
	limits := Limits{FrameBytes: MinFrameBytes, PeerRanges: 1000, PeerIDs: 1000, Need: 1000}
	f.Fuzz(func(t *testing.T, frame []byte) {
		input := bytes.Clone(frame)
		checkRanges(t, input)
		i, r := newSides(t, va, vb, limits, limits)
		if _, err := i.Start(); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			answer, errR := r.Step(input)
			question, diff, errI := i.Step(input)
			if len(answer) > MinFrameBytes || len(question) > MinFrameBytes {
				t.Errorf("frames of %d and %d bytes", len(answer), len(question))
			}
			if errR != nil && answer != nil || errI != nil && (question != nil || diff.Have != nil || diff.Need != nil) {
				t.Error("a result beside an error")
			}
			if len(diff.Need) > len(frame)/idSize || len(diff.Have) > len(a) {
				t.Errorf("%d ids in need and %d had, of %d bytes", len(diff.Need), len(diff.Have), len(frame))
			}
		}
		if !bytes.Equal(input, frame) {
			t.Error("the input was changed")
		}
	})
}

// checkRanges checks that the ranges of frame, up to the first malformed one, encode to the same bytes.
func checkRanges(t *testing.T, frame []byte) {
	r := reader{frame: frame, limits: Limits{}.withDefaults()}
	v, err := r.readVersion()
	if err != nil {
		return
	}
	w := newWriter()
	w.frame[0] = v
	for r.more() {
		from, last := r.off, r.prevEnd
		s, err := r.readRange()
		if err != nil {
			wantMalformed(t, err)
			return
		}
		w.beginRange(s.end, s.mode)
		switch s.mode {
		case modeFingerprint:
			w.frame = append(w.frame, s.fingerprint[:]...)
		case modeIDList:
			w.frame = append(appendVarint(w.frame, uint64(len(s.ids)/idSize)), s.ids...)
		}
		if s.end.Compare(last.Item) < 0 {
			t.Fatalf("bound %v after %v", s.end, last)
		}
		if s.end.Timestamp == Infinity && frame[from] != 0 { // a timestamp that overflowed is re-encoded differently
			return
		}
		if !bytes.Equal(w.frame, frame[:r.off]) {
			t.Fatalf("got %x, want %x", w.frame, frame[:r.off])
		}
	}
}

// FuzzSession corrupts the frames of one side. The other side must answer or fail, and the session must end.
func FuzzSession(f *testing.F) {
	f.Add([]byte{}, false)
	f.Add([]byte{0, 3, 1, 1, 9, 0xff, 2, 40, 0, 3, 0, 7}, true)
	f.Add([]byte{1, 0, 0, 1, 0, 0, 1, 5, 1, 2, 2, 2, 3, 3, 3}, false)
	f.Add(slices.Repeat([]byte{1, 20, 0x55}, 30), true)
	a, b := fuzzItems()
	va, vb := vector(f, a), vector(f, b)
	f.Fuzz(func(t *testing.T, script []byte, fromInitiator bool) {
		limits := Limits{FrameBytes: MinFrameBytes, Need: 1000, Rounds: 20}
		i, r := newSides(t, va, vb, limits, limits)
		frame, err := i.Start()
		for rounds := 0; frame != nil && err == nil; rounds++ {
			if rounds > limits.Rounds {
				t.Fatal("the session does not end")
			}
			if fromInitiator {
				frame, script = mutate(frame, script)
			}
			var answer []byte
			if answer, err = r.Step(frame); err != nil {
				break
			}
			if !fromInitiator {
				answer, script = mutate(answer, script)
			}
			frame, _, err = i.Step(answer)
			if len(frame) > MinFrameBytes || len(answer) > 2*MinFrameBytes {
				t.Fatalf("frames of %d and %d bytes", len(frame), len(answer))
			}
		}
	})
}

// mutate corrupts a copy of frame. It consumes three bytes of script: the operation, the position and the operand.
func mutate(frame, script []byte) (changed, rest []byte) {
	if len(script) < 3 {
		return frame, nil
	}
	at, with := int(script[1])*len(frame)/256, script[2]
	changed = bytes.Clone(frame)
	switch script[0] % 5 {
	case 0: // no change
	case 1:
		changed[at] ^= with
	case 2:
		changed = changed[:at]
	case 3:
		changed = slices.Insert(changed, at, with)
	case 4:
		changed = append(changed, changed[min(at, len(changed)):]...)
	}
	return changed, script[3:]
}
