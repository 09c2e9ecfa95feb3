package fence

import (
	"math"
	"path"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
)

// A stack is the result of runtime.Callers, padded with 0.
type stack = [32]uintptr

func callers() (at stack) {
	runtime.Callers(2, at[:])
	return at
}

// calls counts the chances for a loan, by the hash of the call stack. The count of a stack that
// gets no loans is negative.
var calls [1 << 16]atomic.Int64

// isSampled reports whether this call gets a loan. The first few of each call stack do, and then
// ever fewer, which bounds the cost of a hot loop.
func isSampled() bool {
	const always = 16
	counter := &calls[uint64(stackHash())>>48]
	n := counter.Add(1)
	if n == 1 && isForStandardLibrary() {
		counter.Store(math.MinInt64)
		return false
	}
	return n > 0 && (n <= always || n&(n-1) == 0)
}

// lenders are the prefixes of the functions between a hook and the code that borrows.
var lenders = []string{"runtime.", "runtime/", "sync.", "bufio."}

var standardLibrary = func() string {
	_, file, _ := frameAt(reflect.ValueOf(runtime.GC).Pointer() + 1)
	return path.Dir(path.Dir(file)) + "/"
}()

// isForStandardLibrary reports whether the borrower is in the standard library, which is trusted.
func isForStandardLibrary() bool {
	for _, pc := range callers() {
		function, file, _ := frameAt(pc)
		if !slices.ContainsFunc(lenders, func(prefix string) bool { return strings.HasPrefix(function, prefix) }) {
			return strings.HasPrefix(file, standardLibrary)
		}
	}
	return true
}
