package perpool

import "reflect"

// Field returns a private field of a library's struct, by the names that lead to it through structs, pointers and
// interfaces. It returns the zero Value if the library's version has no such field.
func Field(v reflect.Value, names ...string) reflect.Value {
	for _, name := range names {
		if v = follow(v); v.Kind() != reflect.Struct {
			return reflect.Value{}
		}
		f, ok := v.Type().FieldByName(name)
		if !ok || len(f.Index) > 1 { // a promoted field is a wrapper's, or may lie behind a nil pointer
			return reflect.Value{}
		}
		v = v.Field(f.Index[0])
	}
	return follow(v)
}

func follow(v reflect.Value) reflect.Value {
	for v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	return v
}

// Pointer returns the address of a result of Field, or nil if that is no T.
func Pointer[T any](v reflect.Value) *T {
	if !v.CanAddr() || v.Type() != reflect.TypeFor[T]() {
		return nil
	}
	return (*T)(v.Addr().UnsafePointer())
}
