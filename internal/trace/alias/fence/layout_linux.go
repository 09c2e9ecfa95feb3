package fence

import (
	"reflect"
	"sync"
	"unsafe"
)

// A layout says where the values of a pooled type have byte slices.
type layout struct {
	pooled  reflect.Type
	isArray bool    // the type is a pointer to an array of bytes
	size    uintptr // of what the fields are in
	fields  []field
}

type field struct {
	offset   uintptr
	isBuffer bool // the slice of a bytes.Buffer
	isOwned  bool // surely the pool's memory, whereas a struct's slice may be a caller's input
}

var layouts sync.Map // by reflect.Type

func layoutOf(t reflect.Type) *layout {
	if known, ok := layouts.Load(t); ok {
		return known.(*layout)
	}
	l := &layout{pooled: t}
	isPointer := t.Kind() == reflect.Pointer
	l.isArray = isPointer && t.Elem().Kind() == reflect.Array && t.Elem().Elem().Kind() == reflect.Uint8
	switch {
	case l.isArray, isBytes(t), isPointer && isBytes(t.Elem()):
		l.fields = []field{{isOwned: true}}
	case isPointer:
		l.size, l.fields = t.Elem().Size(), fieldsOf(t.Elem(), 0)
	}
	layouts.Store(t, l)
	return l
}

// fieldsOf follows no pointer, because what an object points to may belong to somebody else.
func fieldsOf(t reflect.Type, offset uintptr) (fields []field) {
	if t.Kind() != reflect.Struct {
		return nil
	}
	isBuffer := t.PkgPath() == "bytes" && t.Name() == "Buffer"
	for i := range t.NumField() {
		f := t.Field(i)
		if isBytes(f.Type) {
			fields = append(fields, field{offset + f.Offset, isBuffer, isBuffer})
		}
		fields = append(fields, fieldsOf(f.Type, offset+f.Offset)...)
	}
	return fields
}

// open returns x as an object. A slice or an array gets a temporary variable as its one field.
func (l *layout) open(x any) (o object, ok bool) {
	v := reflect.ValueOf(x)
	if v.IsNil() {
		return o, false
	}
	switch {
	case l.isArray:
		b := unsafe.Slice((*byte)(v.UnsafePointer()), l.pooled.Elem().Len())
		return object{l, unsafe.Pointer(&b)}, true
	case v.Kind() == reflect.Slice:
		b := v.Bytes()
		return object{l, unsafe.Pointer(&b)}, true
	}
	return object{l, v.UnsafePointer()}, true
}

// value is the reverse of open.
func (o object) value() any {
	switch {
	case o.isArray:
		first := unsafe.SliceData(*o.slice(o.fields[0]))
		return reflect.NewAt(o.pooled.Elem(), unsafe.Pointer(first)).Convert(o.pooled).Interface()
	case o.pooled.Kind() == reflect.Slice:
		return reflect.NewAt(o.pooled, o.base).Elem().Interface()
	}
	return reflect.NewAt(o.pooled.Elem(), o.base).Convert(o.pooled).Interface()
}
