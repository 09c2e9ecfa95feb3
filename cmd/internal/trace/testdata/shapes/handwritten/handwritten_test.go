// Package handwritten is a relay whose hand-written methods change with the words in WORK.
package handwritten

import (
	"hash/crc32"
	"os"
	"slices"
	"strings"
	"testing"
)

var (
	words = strings.Fields(os.Getenv("WORK"))
	wire  = make([]byte, 1000)
)

func has(word string) bool { return slices.Contains(words, word) }

type frame struct {
	head, body []byte
	payload    payload
}

func (f *frame) UnmarshalFrame(b []byte) {
	f.head, f.body = b[:20], b[20:]
	if has("inside") {
		f.payload.UnmarshalVT(f.body) // inside
	}
}

func (f *frame) MarshalFrame() []byte {
	if has("encodes-inside") {
		f.payload.MarshalVT()
	}
	return wire
}

func (f *frame) UnmarshalBoth(b []byte) {
	f.UnmarshalFrame(b)
	f.payload.UnmarshalVT(f.body)
}

func (f *frame) UnmarshalExtracted(b []byte) { f.payload.UnmarshalVT(b) }

// Unmarshal has a name that format 3 counted.
func (f *frame) Unmarshal(b []byte) error {
	f.head, f.body = b[:20], b[20:]
	if has("inside") {
		return f.payload.UnmarshalVT(f.body)
	}
	return nil
}

type digest struct{ sum uint32 }

func (d *digest) Write(p []byte) (int, error) {
	for _, c := range p {
		d.sum += uint32(c)
	}
	if has("checksum") {
		d.sum += crc32.ChecksumIEEE(p)
	}
	return len(p), nil
}

func (d *digest) Sum(b []byte) []byte { return append(b, byte(d.sum)) }
func (d *digest) BlockSize() int      { return 1 }

func BenchmarkHandle(b *testing.B) {
	for b.Loop() {
		var f frame
		if has("parse") {
			f.UnmarshalFrame(wire)
		}
		if has("listed") {
			f.Unmarshal(wire)
		}
		if has("hash") {
			new(digest).Write(wire)
		}
		if has("both") {
			f.UnmarshalBoth(wire)
		}
		if has("outside") {
			f.payload.UnmarshalVT(wire[20:])
		}
		if has("extracted") {
			f.UnmarshalExtracted(wire[20:])
		}
		f.MarshalFrame()
	}
}
