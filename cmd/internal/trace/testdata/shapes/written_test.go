package shapes

import (
	"encoding/binary"
	"encoding/json"
	"hash"
	"io"
)

type header struct{ id uint64 }

// MarshalFixed and newHeader allocate only if they are not inlined.
func (h header) MarshalFixed() []byte {
	b := make([]byte, 100)
	binary.BigEndian.PutUint64(b, h.id)
	return b
}

func (h header) MarshalOuter() []byte { return h.MarshalFixed() }

func (h header) MarshalOut(w io.Writer) error { return json.NewEncoder(w).Encode(&wire) }

func newHeader(b []byte) (*header, error) {
	h := new(header)
	if err := h.UnmarshalFixed(b); err != nil {
		return nil, err
	}
	return h, nil
}

func (h *header) UnmarshalFixed(b []byte) error {
	h.id = uint64(b[999])
	return nil
}

func (h *header) Marshal() ([]byte, error) {
	b := make([]byte, 100)
	b[7] = byte(h.id)
	return b, nil
}

func (h *header) Unmarshal(b []byte) error { return nil }

func (header) MarshalInto(out []byte, _ ...int) { clear(out) }

func (header) MarshalTo(w io.Writer) (int, error) { return w.Write(wire) }

func (header) MarshalBinary() ([]byte, error) { return wire, nil }
func (header) UnmarshalText(b []byte) error   { return nil }
func (header) Marshaled() []byte              { return wire }
func (header) MarshalSize() int               { return 1000 }

// An ordinary build converts a name without copying it, because nothing writes to the bytes.
type name struct{ text string }

func (n name) MarshalName() []byte { return []byte(n.text) }

type strict struct{ last byte }

func (s *strict) Unmarshal(b []byte) error {
	s.last = b[999]
	return nil
}

type envelope[T any] struct{ kept []byte }

func (e *envelope[T]) Unmarshal(b []byte) error {
	new(note).UnmarshalVTUnsafe(b)
	return new(note).UnmarshalVTUnsafe(b)
}

func (e *envelope[T]) UnmarshalTwice(b []byte) error {
	new(header).Unmarshal(b)
	return new(header).Unmarshal(b)
}

func (e *envelope[_]) UnmarshalFields(b []byte) {
	e.kept = append(scratch[:0], b...)
	newHeader(b)
}

// salted is a hash that wraps another.
type salted struct{ inner hash.Hash }

func (s salted) Write(p []byte) (int, error) { return feed(s.inner, p) }
func (s salted) Sum(b []byte) []byte         { return s.inner.Sum(b) }
func (s salted) Reset()                      { s.inner.Reset() }
func (s salted) Size() int                   { return s.inner.Size() }
func (s salted) BlockSize() int              { return 1 }

func feed(h hash.Hash, p []byte) (int, error) { return h.Write(p) }

// paired feeds two hashes.
type paired struct {
	salted
	second hash.Hash
}

func (p *paired) Write(b []byte) (int, error) {
	p.second.Write(b)
	return p.inner.Write(b)
}

func (p *paired) Sum(b []byte) []byte { return p.second.Sum(p.inner.Sum(b)) }
