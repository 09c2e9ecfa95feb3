// Package helpers has functions that only count, and functions that count work that vet does not know.
package helpers

import (
	"bytes"
	"io"
	"sync/atomic"

	"github.com/msgpath/msgpath/counters"
)

var (
	set   counters.Set
	site  = counters.NewSite("helpers.site")
	total atomic.Int64
)

// A Message has a payload.
type Message struct{ Body []byte }

// copied returns its argument.
func copied(b []byte) []byte {
	if counters.Enabled {
		counters.Copy(set, site, len(b))
	}
	return b
}

// copying returns a function to defer.
func copying(n int) func() {
	return func() { counters.Copy(set, site, n) }
}

// copiedLength hands the bytes to another helper, and feeds a metric too.
func copiedLength(b []byte) int {
	total.Add(int64(len(copied(b))))
	return len(b)
}

// copiedText reads the bytes only to measure them.
func copiedText(b []byte) { counters.Copy(set, site, len(bytes.TrimSpace(b))) }

// Keep is covered, as the next three are.
func Keep(m *Message) []byte { return copied(bytes.Clone(m.Body)) }

func keepDeferred(m *Message) []byte {
	defer copying(len(m.Body))()
	return bytes.Clone(m.Body)
}

func keepWithLength(m *Message) ([]byte, int) { return bytes.Clone(m.Body), copiedLength(m.Body) }

func keepText(m *Message) []byte {
	copiedText(m.Body)
	return bytes.Clone(m.Body)
}

// send shows its work only by its result.
func send(out func(*Message) error, m *Message) error {
	counters.Copy(set, site, len(m.Body))
	return out(m)
}

// Forward has a copy that nothing counts, as all functions called forward… have.
func Forward(out func(*Message) error, m *Message) error {
	return send(out, &Message{Body: bytes.Clone(m.Body)}) // want `copy not counted: bytes.Clone of m.Body in Forward`
}

func write(w io.Writer, b []byte) { _, _ = w.Write(b) }

// post has no result, and another function writes for it.
func post(w io.Writer, b []byte) {
	counters.Copy(set, site, len(b))
	write(w, b)
}

func forwardPosted(w io.Writer, m *Message) {
	post(w, bytes.Clone(m.Body)) // want `copy not counted`
}

func emit(out func([]byte), b []byte) {
	counters.Copy(set, site, len(b))
	out(b)
}

func forwardEmitted(out func([]byte), m *Message) {
	emit(out, bytes.Clone(m.Body)) // want `copy not counted`
}

// frame returns a value of its parameter's type.
func frame(to, b []byte) []byte {
	counters.Copy(set, site, len(b))
	return append(to, b...)
}

func forwardFramed(m *Message) []byte {
	return frame(nil, bytes.Clone(m.Body)) // want `copy not counted`
}

func mask(b []byte) {
	counters.Copy(set, site, len(b))
	for i := range len(b) {
		b[i] ^= 0x55
	}
}

func forwardMasked(m *Message) {
	mask(bytes.Clone(m.Body)) // want `copy not counted`
}

func sum(b []byte) (n int) {
	counters.Copy(set, site, len(b))
	for _, c := range b {
		n += int(c)
	}
	return n
}

func forwardSummed(m *Message) int {
	return sum(bytes.Clone(m.Body)) // want `copy not counted`
}

// admit counts its caller's copy, but its result looks like work of its own.
func admit(size int) bool {
	counters.Copy(set, site, size)
	return size > 0
}

func keepAdmitted(m *Message) ([]byte, bool) {
	return bytes.Clone(m.Body), admit(len(m.Body)) // want `if a helper already counts it, move that counter here`
}
