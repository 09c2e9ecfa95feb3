package p2p

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/msgpath/msgpath/message"
)

func TestTerms(t *testing.T) {
	for _, want := range []terms{
		defaultTerms(),
		{
			version: version, hash: "blake3",
			maxFrameBytes: minFrameBytes, maxMessageBytes: 1, maxBatchIDs: 1, maxRounds: 1,
		},
		{
			version: version, hash: strings.Repeat("x", 100), from: 5, to: math.MaxInt64,
			maxFrameBytes: math.MaxInt32, maxMessageBytes: 7, maxBatchIDs: 8, maxRounds: 9,
		},
	} {
		if got, err := parseTerms(want.encode()); err != nil || got != want {
			t.Errorf("%+v, %v, want %+v", got, err, want)
		}
	}
	if n := kindSize + len(defaultTerms().encode()); n > maxHelloBytes {
		t.Errorf("a hello of %d bytes, limit %d", n, maxHelloBytes)
	}
	good := defaultTerms().encode()
	for what, body := range map[string][]byte{
		"version: varints malformed": nil,
		"too many":                   append(slices.Clone(good), 0),
		"rounds: varints malformed":  good[:len(good)-2],
		"hash":                       {version, 50, 'x'},
		"not minimal":                {0x81, 0x00},
	} {
		if _, err := parseTerms(body); !errors.Is(err, ErrFault) || !strings.Contains(err.Error(), what) {
			t.Errorf("%x: %v, want a fault that tells of %q", body, err, what)
		}
	}
}

func TestMessageFrame(t *testing.T) {
	body := slices.Concat(messageFrame(t, topic, numbered(3))...)
	name, data, err := parseMessage(body)
	if err != nil || name != topic || !bytes.Equal(data, body[1+len(topic):]) {
		t.Errorf("%q, %x, %v", name, data, err)
	}
	long := append(binary.AppendUvarint(nil, maxTopicBytes+1), make([]byte, maxTopicBytes+1)...)
	if _, _, err := parseMessage(long); !errors.Is(err, ErrFault) || !strings.Contains(err.Error(), "limit 1024") {
		t.Errorf("long topic: %v", err)
	}
}

// FuzzFrame parses arbitrary bytes as each kind of frame. Whatever parses must encode to the same bytes again.
func FuzzFrame(f *testing.F) {
	f.Add(defaultTerms().encode())
	f.Add(slices.Concat(messageFrame(f, topic, numbered(1))...))
	f.Add(appendIDs(nil, []message.Hash{{1}, {2}}))
	f.Add([]byte{2})
	f.Add(newScope(5, mark{floor: 1, cut: 2}, []string{"a", "b"}).encode())
	f.Fuzz(func(t *testing.T, body []byte) {
		if terms, err := parseTerms(body); err == nil && terms.version == version && !bytes.Equal(terms.encode(), body) {
			t.Errorf("%x reads as %+v, which writes %x", body, terms, terms.encode())
		}
		if name, data, err := parseMessage(body); err == nil {
			again := append(append(binary.AppendUvarint(nil, uint64(len(name))), name...), data...)
			if !bytes.Equal(again, body) {
				t.Errorf("%x reads as %q and %x", body, name, data)
			}
		}
		if ids, err := parseIDs(body, 100); err == nil && !bytes.Equal(appendIDs(nil, ids), body) {
			t.Errorf("%x reads as %d ids", body, len(ids))
		}
		if s, err := parseScope(body); err == nil && !bytes.Equal(s.encode(), body) {
			t.Errorf("%x reads as %+v", body, s)
		}
		if a, err := parseAbsentReason(body); err == nil && a >= numAbsentReasons {
			t.Errorf("%x is absence %d", body, a)
		}
	})
}

// FuzzSession corrupts what one side writes. Each side must finish, leave no message pending, and accept only messages
// that it was missing from the other's store.
func FuzzSession(f *testing.F) {
	f.Add([]byte{}, false)
	f.Add([]byte{0, 3, 1, 1, 9, 0xff, 2, 40, 0, 3, 0, 7}, true)
	f.Add([]byte{0, 0, 0, 0, 0, 0, 1, 200, 1}, false)
	f.Add([]byte{0, 0, 0, 0, 0, 0, 4, 5, 1, 2, 2, 2}, true)
	f.Fuzz(func(t *testing.T, script []byte, corruptResponder bool) {
		synctest.Test(t, func(t *testing.T) { // in virtual time, waiting for lost bytes costs nothing
			changed := Began
			if corruptResponder {
				changed = Answered
			}
			fuzzSession(t, script, changed, nil)
			fuzzSession(t, script, changed, []string{topic})
		})
	})
}

func fuzzSession(t *testing.T, script []byte, changed Side, topics []string) {
	sa, sb := storeOf(0, 40).join(topics...), storeOf(20, 60).join(topics...)
	o := Options{frameBytes: minFrameBytes, batch: 8}
	a, b := pipeSyncer(t, sa, o), pipeSyncer(t, sb, o)
	change := func(b []byte) []byte { b, script = mutate(b, script); return b }
	ctx, cancel := context.WithTimeout(t.Context(), defaults.sessionTime)
	defer cancel()
	began, answered, _ := syncOverPipe(ctx, a, b, change, changed)
	for _, s := range []*Syncer{a, b} {
		stats := s.Stats()
		if len(s.ledger.pendingSlots) != 0 || stats.Received != stats.Synced+stats.Refused+stats.Failed {
			t.Errorf("%d claims left, %+v", len(s.ledger.pendingSlots), stats)
		}
	}
	for store, lacked := range map[*memStore]*memStore{sa: storeOf(40, 60), sb: storeOf(0, 20)} {
		for _, id := range store.accepted() {
			if lacked.messages[id] == nil {
				t.Errorf("accepted %s, which is not a missing message (%v, %v)", id, began.err, answered.err)
			}
		}
	}
}

// mutate corrupts b. It consumes three bytes of script: the operation, the position and the operand.
func mutate(b, script []byte) (changed, rest []byte) {
	if len(script) < 3 || len(b) == 0 {
		return b, script
	}
	at, with := int(script[1])*len(b)/256, script[2]
	switch script[0] % 5 {
	case 0: // no change
	case 1:
		b[at] ^= with
	case 2:
		b = b[:at]
	case 3:
		b = slices.Insert(b, at, with)
	case 4:
		b = append(b, b[at:]...)
	}
	return b, script[3:]
}
