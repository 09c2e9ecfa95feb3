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
	isOwned  bool // surely the pool's memory, whereas a slice beside other fields may be a caller's input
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
			fields = append(fields, field{offset + f.Offset, isBuffer, isBuffer || t.NumField() == 1})
		}
		fields = append(fields, fieldsOf(f.Type, offset+f.Offset)...)
	}
	return fields
}

// open returns x as an object.
func (l *layout) open(x any) (o object, ok bool) {
	v := reflect.ValueOf(x)
	switch {
	case v.IsNil():
		return o, false
	case l.isArray:
		return object{layout: l, whole: unsafe.Slice((*byte)(v.UnsafePointer()), l.pooled.Elem().Len())}, true
	case v.Kind() == reflect.Slice:
		return object{layout: l, whole: v.Bytes()}, true
	}
	return object{layout: l, base: v.UnsafePointer()}, true
}

// value is the reverse of open.
func (o *object) value() any {
	switch {
	case o.isArray:
		return reflect.NewAt(o.pooled.Elem(), unsafe.Pointer(unsafe.SliceData(o.whole))).Convert(o.pooled).Interface()
	case o.pooled.Kind() == reflect.Slice:
		whole := o.whole // only this escapes, and only if there is a loan
		return reflect.NewAt(o.pooled, unsafe.Pointer(&whole)).Elem().Interface()
	}
	return reflect.NewAt(o.pooled.Elem(), o.base).Convert(o.pooled).Interface()
}
