// Package edits has both sides of ordinary edits. The variable SIDE selects one.
package edits

import (
	"crypto/hmac"
	"crypto/sha256"
	"os"
	"slices"
	"strings"
	"testing"
)

var (
	wire    = make([]byte, 4000)
	scratch = make([]byte, 4000)
	reused  = hmac.New(sha256.New, wire[:16])
	sent    []byte
	sink    byte
)

// A frame passes so many pieces of a size to a codec.
type frame struct{ pieces, size int }

func (f frame) UnmarshalWire(b []byte) {
	for i := range f.pieces {
		new(record).UnmarshalVT(b[i*f.size:][:f.size])
	}
}

// Unmarshal has a name that format 3 counted.
func (f frame) Unmarshal(b []byte) error { return new(record).UnmarshalVT(b[:f.size]) }

func (f frame) MarshalWire() []byte {
	(&record{wire[:f.size]}).MarshalVT()
	return wire
}

type inPlace struct{ buffer [24]byte }

func (a *inPlace) Marshal() ([]byte, error) { return a.buffer[:], nil }

var held inPlace

type ack struct{ id byte }

func (a ack) Marshal() ([]byte, error) {
	out := make([]byte, 24)
	out[0] = a.id
	return out, nil
}

// MarshalWire and decoder.Unmarshal get no shell. They allocate only when they are traced.
func (a ack) MarshalWire() []byte {
	out := make([]byte, 24)
	id := func() byte { return a.id }
	out[0] = id()
	return out
}

type decoder struct{}

func (decoder) Unmarshal(b []byte) (*ack, error) { return &ack{b[0]}, nil }

var hops, spareHops []string

func appendHops(to []string) []string {
	for hop := range strings.SplitSeq("a,b,c,d", ",") {
		to = append(to, hop)
	}
	return to
}

var edits = map[string]struct{ before, after func() }{
	"decodes-header": {
		func() { frame{1, 4000}.UnmarshalWire(wire) },
		func() { frame{1, 200}.UnmarshalWire(wire) },
	},
	"decodes-header-by-name": {
		func() { frame{1, 4000}.Unmarshal(wire) },
		func() { frame{1, 200}.Unmarshal(wire) },
	},
	"decodes-fewer-fields": {
		func() { frame{15, 100}.UnmarshalWire(wire) },
		func() { frame{5, 100}.UnmarshalWire(wire) },
	},
	"encodes-header": {
		func() { frame{1, 4000}.MarshalWire() },
		func() { frame{1, 200}.MarshalWire() },
	},
	"extracts-header": {
		func() { new(record).UnmarshalVT(wire[:200]) },
		func() { frame{1, 200}.UnmarshalWire(wire) },
	},
	"loses-small-codec": {
		func() { frame{1, 200}.UnmarshalWire(wire) },
		func() { frame{}.UnmarshalWire(wire) },
	},
	"marshal-allocates": {
		func() { sent, _ = held.Marshal() },
		func() { sent, _ = ack{sink}.Marshal() },
	},
	"calls-unmarshal": {
		func() { sink = wire[0] },
		func() {
			a, _ := decoder{}.Unmarshal(wire[:24])
			sink = a.id
		},
	},
	"calls-literal": {
		func() { sink = wire[0] },
		func() { sink = ack{sink}.MarshalWire()[0] },
	},
	"reuses-hmac": {
		func() {
			mac := hmac.New(sha256.New, wire[:16])
			mac.Write(wire[:200])
			mac.Sum(scratch[:0])
		},
		func() {
			reused.Reset()
			reused.Write(wire[:200])
			reused.Sum(scratch[:0])
		},
	},
	"clones-list": {
		func() { hops = appendHops(nil) },
		func() {
			spareHops = appendHops(spareHops[:0])
			hops = slices.Clone(spareHops)
		},
	},
}

func BenchmarkEdit(b *testing.B) {
	for name, edit := range edits {
		work := edit.before
		if os.Getenv("SIDE") == "after" {
			work = edit.after
		}
		b.Run(name, func(b *testing.B) {
			work() // fills caches
			for b.Loop() {
				work()
			}
		})
	}
}
