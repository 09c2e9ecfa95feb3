package probe

import (
	"reflect"

	"github.com/msgpath/msgpath/counters"
)

// Bytes records a pass over the string or slice v.
func Bytes[T any](v T) T {
	recordPass(length(reflect.ValueOf(v)))
	return v
}

// Shorter records a comparison of a and b, which ends with the shorter one.
func Shorter[A, B any](a A, b B) (A, B) {
	recordPass(min(length(reflect.ValueOf(a)), length(reflect.ValueOf(b))))
	return a, b
}

// minPayloadString is the length from which a string may be a payload. Shorter ones are names, topics and SQL. How often
// a node looks at those depends on timing, so they would let unchanged code differ between two runs.
const minPayloadString = 4096

// length returns the length of a slice, or of a string that may be a payload.
func length(v reflect.Value) int {
	if v.Kind() == reflect.Slice || v.Kind() == reflect.String && v.Len() >= minPayloadString {
		return v.Len()
	}
	return 0
}

// Input records a library's pass over all the bytes that v holds.
func Input[T any](v T) T {
	recordPass(size(reflect.ValueOf(v)))
	return v
}

// size returns the length of a string, a byte slice or a message's payload, or the sum for a list of those.
func size(v reflect.Value) (n int) {
	switch v.Kind() {
	case reflect.String:
		return length(v)
	case reflect.Interface:
		return size(v.Elem())
	case reflect.Pointer:
		if m, isMessage := reflect.TypeAssert[interface{ GetPayload() []byte }](v); isMessage && !v.IsNil() {
			return len(m.GetPayload())
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return v.Len()
		}
		for i := range v.Len() {
			n += size(v.Index(i))
		}
	}
	return n
}

// headerSize is the length of the largest number in a header.
const headerSize = 8

// Header records that a library reads at most a header of v. A loop of such calls still adds up to a pass.
func Header[T any](v T) T {
	recordPass(min(length(reflect.ValueOf(v)), headerSize))
	return v
}

// Byte records an access to one byte of v.
func Byte[T any](v T) T {
	recordPass(1)
	return v
}

// Step records one iteration of a loop over bytes.
func Step() { recordPass(1) }

// Copied records a copy of n bytes.
func Copied(n int) int {
	recordPass(n)
	return n
}

// Result records the pass in which a library has produced the string or slice v.
func Result[T any](v T, err error) (T, error) {
	recordPass(length(reflect.ValueOf(v)))
	return v, err
}

// Func returns a function that records a pass over its arguments, and then calls the library function f.
func Func[F any](f F) F {
	original := reflect.ValueOf(f)
	probed := reflect.MakeFunc(original.Type(), func(args []reflect.Value) []reflect.Value {
		at := origin{kind: Pass, stack: callers()}
		for _, arg := range args {
			record(at, size(arg))
		}
		if original.Type().IsVariadic() {
			return original.CallSlice(args)
		}
		return original.Call(args)
	})
	return probed.Interface().(F)
}

// Trim returns a function that calls trim, such as bytes.TrimLeft, and records a pass over what that has cut off.
func Trim[F any](trim F) F {
	original := reflect.ValueOf(trim)
	probed := reflect.MakeFunc(original.Type(), func(args []reflect.Value) []reflect.Value {
		results := original.Call(args)
		record(origin{kind: Pass, stack: callers()}, args[0].Len()-results[0].Len())
		return results
	})
	return probed.Interface().(F)
}

// A countFunc is a function of package counters that counts n bytes, such as counters.Hash.
type countFunc = func(set counters.Set, site counters.Site, n int)

// Counter returns a function that calls count, and records its bytes.
func Counter(count countFunc) countFunc { return recordCounts(count, Counted, 1) }

// Refund is like Counter, for a function that subtracts its bytes from an earlier count.
func Refund(count countFunc) countFunc { return recordCounts(count, Counted, -1) }

// DecodeCounter is like Counter, for counters.Decode.
func DecodeCounter(count countFunc) countFunc { return recordCounts(count, CountedDecode, 1) }

func recordCounts(count countFunc, kind Kind, sign int) countFunc {
	return func(set counters.Set, site counters.Site, n int) {
		count(set, site, n)
		record(origin{kind: kind, set: set, stack: callers()}, sign*n)
	}
}
