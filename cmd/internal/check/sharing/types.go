package sharing

import "go/types"

// This file classifies types by whether their values are byte slices, or can lead to some through fields and pointers.

var (
	errorType = types.Universe.Lookup("error").Type()

	// anyPointer is the type of a load or a store whose real type is not known.
	anyPointer = types.Typ[types.UnsafePointer]
)

// A container is a pointer, a slice, an array, a map or a channel.
type container interface{ Elem() types.Type }

func isBasic(t types.Type, k types.BasicKind) bool {
	basic, ok := t.Underlying().(*types.Basic)
	return ok && basic.Kind() == k
}

func isString(t types.Type) bool { return isBasic(t, types.String) }

func isSlice(t types.Type) bool {
	_, ok := t.Underlying().(*types.Slice)
	return ok
}

func isByteSlice(t types.Type) bool {
	slice, ok := t.Underlying().(*types.Slice)
	return ok && isBasic(slice.Elem(), types.Byte)
}

// isBytes reports whether a type is a slice of bytes or a pointer to an array of them.
func isBytes(t types.Type) bool {
	if pointer, ok := t.Underlying().(*types.Pointer); ok {
		array, ok := pointer.Elem().Underlying().(*types.Array)
		return ok && isBasic(array.Elem(), types.Byte)
	}
	return isByteSlice(t)
}

// holdsBytes reports whether t satisfies isBytes, or leads to such a type through at most three pointers, fields or
// elements, as *struct{ parts [][]byte } does. With a higher limit, nearly every type would qualify.
func holdsBytes(t types.Type) bool { return hasBytesWithin(t, 3) }

func hasBytesWithin(t types.Type, maxSteps int) bool {
	if isBytes(t) {
		return true
	}
	if maxSteps == 0 {
		return false
	}
	switch t := t.Underlying().(type) {
	case *types.Struct:
		for field := range t.Fields() {
			if hasBytesWithin(field.Type(), maxSteps-1) {
				return true
			}
		}
	case *types.Chan:
		// A value does not hold the elements of a channel that it refers to.
	case container:
		return hasBytesWithin(t.Elem(), maxSteps-1)
	}
	return false
}

// canLeadToBytes reports whether a value of type t might refer to bytes. Unlike holdsBytes, it has no depth limit, and
// includes strings and interfaces other than error. The analysis ignores all other values.
func canLeadToBytes(t types.Type) bool {
	switch u := t.Underlying().(type) {
	case *types.Basic: // package unsafe can make values of these types from bytes
		return u.Kind() == types.String || u.Kind() == types.UnsafePointer || u.Kind() == types.Uintptr
	case *types.Struct:
		for field := range u.Fields() {
			if canLeadToBytes(field.Type()) {
				return true
			}
		}
		return false
	case *types.Array:
		return canLeadToBytes(u.Elem())
	case *types.Chan:
		return false
	case *types.Map:
		return true
	case container: // []byte and *string can lead to bytes, and []int cannot
		_, isBasicElem := u.Elem().Underlying().(*types.Basic)
		return !isBasicElem || canLeadToBytes(u.Elem()) || isBasic(u.Elem(), types.Byte)
	}
	return t != errorType
}

// pointedTo returns the type that a pointer points to, and any other type as it is.
func pointedTo(t types.Type) types.Type {
	if pointer, ok := t.Underlying().(*types.Pointer); ok {
		return pointer.Elem()
	}
	return t
}

// isNamed reports whether t is the named type pkg.name, where pkg is an import path.
func isNamed(t types.Type, pkg, name string) bool {
	named, ok := types.Unalias(t).(*types.Named)
	return ok && named.Obj().Name() == name && named.Obj().Pkg() != nil && named.Obj().Pkg().Path() == pkg
}
