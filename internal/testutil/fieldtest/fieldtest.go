// Package fieldtest finds the fields of the WakuMessage schema by reflection. All code that lists these fields by hand
// has a test that uses this package, so that a new field cannot be forgotten unnoticed.
package fieldtest

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/msgpath/msgpath/message/pb"
)

// A Field is one field of the schema.
type Field struct{ protoreflect.FieldDescriptor }

// All returns the fields of the schema, except for the omitted ones, which the code under test leaves out on purpose.
func All(t testing.TB, omitted ...protoreflect.Name) []Field {
	t.Helper()
	schema := new(pb.WakuMessage).ProtoReflect().Descriptor().Fields()
	var fields []Field
	for i := range schema.Len() {
		if f := schema.Get(i); !slices.Contains(omitted, f.Name()) {
			fields = append(fields, Field{f})
		}
	}
	if len(fields)+len(omitted) != schema.Len() {
		t.Fatalf("the schema lacks one of the omitted fields %v", omitted)
	}
	return fields
}

// Base returns a valid message with only a payload, a content topic and a timestamp.
func Base() *pb.WakuMessage {
	return &pb.WakuMessage{Payload: []byte("p"), ContentTopic: "c", Timestamp: proto.Int64(1)}
}

// Message returns [Base] with f set to a value that differs from both Base's value and the default.
func (f Field) Message(t testing.TB) *pb.WakuMessage { return f.With(t, 3, 8) }

// HasLength reports whether the field holds bytes or text.
func (f Field) HasLength() bool {
	return f.Kind() == protoreflect.BytesKind || f.Kind() == protoreflect.StringKind
}

// With returns [Base] with f set to a value derived from n. Consecutive values of n give different field values, and
// an odd n never gives the field's default value. length is the length of the value in a bytes or string field.
func (f Field) With(t testing.TB, n, length int) *pb.WakuMessage {
	t.Helper()
	m := Base()
	value := f.value(n, length)
	switch {
	case !value.IsValid():
		t.Fatalf("fieldtest has no value for the field %s: add the kind %v to Field.value", f.Name(), f.Kind())
	case f.IsList():
		m.ProtoReflect().Mutable(f.FieldDescriptor).List().Append(value)
	default:
		m.ProtoReflect().Set(f.FieldDescriptor, value)
	}
	return m
}

func (f Field) value(n, length int) protoreflect.Value {
	text := strings.Repeat(string(rune('a'+n%26)), length)
	switch f.Kind() {
	case protoreflect.BytesKind:
		return protoreflect.ValueOfBytes([]byte(text))
	case protoreflect.StringKind:
		return protoreflect.ValueOfString(text)
	case protoreflect.BoolKind:
		return protoreflect.ValueOfBool(n%2 == 1)
	case protoreflect.EnumKind:
		return protoreflect.ValueOfEnum(protoreflect.EnumNumber(n))
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind:
		return protoreflect.ValueOfInt32(int32(n))
	case protoreflect.Int64Kind, protoreflect.Sint64Kind, protoreflect.Sfixed64Kind:
		return protoreflect.ValueOfInt64(int64(n))
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return protoreflect.ValueOfUint32(uint32(n))
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return protoreflect.ValueOfUint64(uint64(n))
	case protoreflect.FloatKind:
		return protoreflect.ValueOfFloat32(float32(n))
	case protoreflect.DoubleKind:
		return protoreflect.ValueOfFloat64(float64(n))
	}
	return protoreflect.Value{}
}
