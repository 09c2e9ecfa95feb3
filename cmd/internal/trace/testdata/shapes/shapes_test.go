package shapes

import (
	"bufio"
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/json"
	"hash"
	"hash/maphash"
	"io"
	"os"
	"strings"
	"testing"

	"example.org/shapes/odd"
	"example.org/shapes/quick"
	"example.org/shapes/sponge"
)

var (
	wire     = []byte(`"` + strings.Repeat("w", 998) + `"`)
	scratch  = make([]byte, 4000)
	message  = &note{body: wire, child: new(note)}
	source   = new(bytes.Reader)
	buffered = bufio.NewReaderSize(source, 16)
	buffer   = bytes.NewBuffer(scratch)
	wrapping = salted{sha256.New()}
	pair     = paired{salted{sha256.New()}, sha256.New()}
	seed     = maphash.MakeSeed()
	key      = ed25519.NewKeyFromSeed(wire[:ed25519.SeedSize])
	text     = string(wire)
	indirect = sponge.Indirect{State: new(uint64)}
	escaped  hash.Hash
	sink     uint64
)

func stream() io.Reader {
	source.Reset(wire)
	if os.Getenv("SIZED") != "" {
		return source
	}
	return buffered
}

func digest(h hash.Hash) {
	h.Reset()
	h.Write(wire[:10])
	h.Write(wire[10:500])
	h.Write(wire[500:])
	h.Sum(scratch[:0])
}

func recovering(f func()) {
	defer func() { recover() }()
	f()
}

var cases = map[string]func(){
	"nested":  func() { message.UnmarshalVTUnsafe(wire) },
	"fills":   func() { message.MarshalProto(scratch) },
	"appends": func() { message.MarshalMsg(scratch[:300]) },
	"listed":  func() { message.MarshalSSZ() },
	"rest":    func() { message.UnmarshalMsgWithState(wire, 0) },
	"library": func() { json.Unmarshal(wire, message) },
	"around":  func() { message.UnmarshalJSON(wire) },
	"stream": func() {
		for r := stream(); message.UnmarshalCBOR(r) == nil; {
		}
	},
	"writer": func() { header{}.MarshalTo(io.Discard) },
	"buffer": func() {
		buffer.Reset()
		header{}.MarshalTo(buffer)
	},
	"void":    func() { header{}.MarshalInto(scratch[:200], 1, 2) },
	"inlined": func() { sink += uint64(header{sink}.MarshalFixed()[7]) },
	"caller": func() {
		h, _ := newHeader(wire)
		sink += h.id
	},
	"panics": func() {
		recovering(func() { new(header).UnmarshalFixed(wire[:10]) })
		new(header).UnmarshalFixed(wire)
	},
	"superseded": func() { new(envelope[int]).Unmarshal(wire) },
	"delegates":  func() { new(envelope[int]).UnmarshalTwice(wire) },
	"helper":     func() { new(envelope[int]).UnmarshalFields(wire) },
	"resized": func() { // the decode changes the size of a message, and so the steady count of the hashes
		message.UnmarshalMsgWithState(wire, 0)
		for i := range 4 {
			sha256.Sum256(wire[i:][:100])
		}
	},
	"none": func() {
		header{}.MarshalBinary()
		header{}.UnmarshalText(wire)
		header{}.Marshaled()
		header{}.MarshalSize()
		odd.Frame{}.UnmarshalPart(wire, 0)
		quick.Sum64(wire)
	},
	"hash": func() {
		escaped = &sponge.Short{sponge.State{0}}
		digest(escaped)
	},
	"interleaved": func() {
		a, b := sponge.New(), sponge.New()
		for range 2 {
			a.Write(wire)
			b.Write(wire)
		}
		sink += uint64(a.Sum(nil)[0] + b.Sum(nil)[0])
	},
	"pair":    func() { digest(&pair) },
	"maphash": func() { maphash.Bytes(seed, wire) },
	"oneline": func() { header{}.MarshalOut(io.Discard) },
	"shells":  func() { sink += uint64(header{sink}.MarshalOuter()[7]) },
	"wraps":   func() { digest(&wrapping) },

	"reused":    func() { sink += sponge.Value(wire) },
	"indirect":  func() { digest(&indirect) },
	"signs":     func() { sink += uint64(ed25519.Sign(key, wire)[0]) },
	"recovered": func() { recovering(func() { new(strict).Unmarshal(wire[:500]) }) },
	"read-only": func() {
		sink += uint64(name{text}.MarshalName()[7])
		new(header).UnmarshalFixed([]byte(text))
		new(sponge.State).Write([]byte(text))
	},
	"small": func() {
		b, _ := (&header{sink}).Marshal()
		sink += uint64(b[7])
	},
}

// With TWICE set, each case does its work twice.
func BenchmarkShape(b *testing.B) {
	twice := os.Getenv("TWICE") != ""
	for name, work := range cases {
		b.Run(name, func(b *testing.B) {
			work() // fills caches
			for b.Loop() {
				work()
				if twice {
					work()
				}
			}
		})
	}
}
