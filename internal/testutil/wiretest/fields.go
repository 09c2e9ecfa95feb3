package wiretest

import (
	"encoding/binary"
	"slices"
	"testing"
)

// Fields are an encoded protobuf message. The methods that add a field return a copy.
type Fields []byte

// Varint adds a varint field.
func (f Fields) Varint(number int, v uint64) Fields {
	return binary.AppendUvarint(binary.AppendUvarint(slices.Clone(f), uint64(number)<<3), v)
}

// Sint adds a sint64 field.
func (f Fields) Sint(number int, v int64) Fields { return f.Varint(number, uint64(v<<1^v>>63)) }

// Bytes adds a length-delimited field.
func (f Fields) Bytes(number int, v []byte) Fields {
	return append(binary.AppendUvarint(slices.Clone(f), uint64(number)<<3|2), Fields(v).Frame()...)
}

// Text adds a string field.
func (f Fields) Text(number int, v string) Fields { return f.Bytes(number, []byte(v)) }

// Frame returns f prefixed with its length as a varint.
func (f Fields) Frame() []byte { return append(binary.AppendUvarint(nil, uint64(len(f))), f...) }

// Parsed holds the values of a message's fields by field number. The values of a repeated field are in wire order.
type Parsed struct {
	Varints map[int][]uint64
	Bytes   map[int][][]byte
}

// Parse parses a protobuf message that has only varint and length-delimited fields.
func Parse(t testing.TB, b []byte) Parsed {
	t.Helper()
	p := Parsed{Varints: make(map[int][]uint64), Bytes: make(map[int][][]byte)}
	next := func() uint64 {
		v, n := binary.Uvarint(b)
		if n <= 0 {
			t.Fatalf("no varint at %.16x", b)
		}
		b = b[n:]
		return v
	}
	for len(b) > 0 {
		tag := next()
		v := next() // the value of a varint field, or the length of a length-delimited one
		switch number := int(tag >> 3); {
		case tag&7 == 0:
			p.Varints[number] = append(p.Varints[number], v)
		case tag&7 == 2 && v <= uint64(len(b)):
			p.Bytes[number] = append(p.Bytes[number], b[:v])
			b = b[v:]
		default:
			t.Fatalf("field %d: wire type %d, value %d, %d bytes left", number, tag&7, v, len(b))
		}
	}
	return p
}

// Varint returns a varint field, which must be there exactly once.
func (p Parsed) Varint(t testing.TB, number int) uint64 {
	t.Helper()
	return exactlyOne(t, number, p.Varints[number])
}

// One returns a length-delimited field, which must be there exactly once.
func (p Parsed) One(t testing.TB, number int) []byte {
	t.Helper()
	return exactlyOne(t, number, p.Bytes[number])
}

// Text is like One, but returns a string.
func (p Parsed) Text(t testing.TB, number int) string {
	t.Helper()
	return string(p.One(t, number))
}

func exactlyOne[T uint64 | []byte](t testing.TB, number int, values []T) T {
	t.Helper()
	if len(values) != 1 {
		t.Fatalf("field %d is there %d times, want once", number, len(values))
	}
	return values[0]
}
