package recorder

import (
	"bytes"
	"hash/maphash"
	"reflect"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

// This file has what the recorder needs from its host, the package that it is compiled into. It uses the standard
// library, so that the recorder can be vetted and tested. In a traced program, instrument/inject replaces it.

func load(p *uint64) uint64                { return atomic.LoadUint64(p) }
func store(p *uint64, v uint64)            { atomic.StoreUint64(p, v) }
func add(p *uint64, n uint64) uint64       { return atomic.AddUint64(p, n) }
func swapIf(p *uint64, old, v uint64) bool { return atomic.CompareAndSwapUint64(p, old, v) }

// yield lets another thread run. reschedule lets another goroutine run.
func yield()      { runtime.Gosched() }
func reschedule() { runtime.Gosched() }

// systemstack runs f without preemption, and without counting the copies that f makes. It has the name of the
// runtime's function, because the compiler does not allow a call of runtime.systemstack to be indirect.
func systemstack(f func()) { f() }

var epoch = time.Now().Add(-time.Second)

// clock returns monotonic nanoseconds. The result is above 1, because 0 and untimed have special meanings.
func clock() int64 { return int64(time.Since(epoch)) }

// exitHooks run in reverse order when the process exits.
var exitHooks []func()

func onExit(f func()) { exitHooks = append(exitHooks, f) }

// movesAreCounted reports whether memmove calls [Move].
func movesAreCounted() bool { return true }

// countAllocations makes the allocator call [Allocate], and reports whether it could.
func countAllocations() bool { return true }

// callerFile returns the file of its caller's caller, as [frameAt] names it.
func callerFile() string {
	_, file, _, _ := runtime.Caller(2)
	return file
}

// callStack fills pcs with the goroutine's return addresses, and returns their number.
func callStack(pcs *[maxDepth]uint64) int {
	var native [maxDepth]uintptr
	n := runtime.Callers(1, native[:])
	for i, pc := range native[:n] {
		pcs[i] = uint64(pc)
	}
	return n
}

// frameAt returns the i-th of the calls that are inlined at a return address, from the innermost. function is "" if
// there is no such call.
func frameAt(pc uintptr, i int) (function, file string, line int) {
	if i > 0 { // runtime.Callers has an address for each inlined call
		return "", "", 0
	}
	frame, _ := runtime.CallersFrames([]uintptr{pc}).Next()
	return frame.Function, frame.File, frame.Line
}

var locals sync.Map // by goroutine id

// goroutine returns the state of the current goroutine.
func goroutine() *local {
	var head [64]byte
	id, _ := strconv.ParseUint(string(bytes.Fields(head[:runtime.Stack(head[:], false)])[1]), 10, 64) // "goroutine 7 [running]"
	g, _ := locals.LoadOrStore(id, &local{id: id})
	return g.(*local)
}

var seed = maphash.MakeSeed()

// fingerprint returns a hash of key and all of data.
func fingerprint(key uint64, data []byte) uint64 { return mix(key, maphash.Bytes(seed, data)) }

// fingerprintValue implements [Key].
func fingerprintValue(key uint64, value any) uint64 {
	switch v := reflect.ValueOf(value); {
	case !v.IsValid():
		return key
	case v.Kind() == reflect.String:
		return fingerprint(key, []byte(v.String()))
	case v.Kind() == reflect.Slice && v.Type().Elem().Size() == 1:
		return fingerprint(key, v.Bytes())
	default:
		p := reflect.New(v.Type())
		p.Elem().Set(v)
		return fingerprint(key, unsafe.Slice((*byte)(p.UnsafePointer()), v.Type().Size()))
	}
}

// fingerprintTarget returns a fingerprint of the memory that a pointer points to, and 0 for nil.
func fingerprintTarget(pointer any) uint64 {
	v := reflect.ValueOf(pointer)
	if !v.IsValid() || v.IsNil() {
		return 0
	}
	return fingerprint(0, unsafe.Slice((*byte)(v.UnsafePointer()), v.Type().Elem().Size()))
}

// identityOf returns a number that identifies the target of a pointer, and 0 for nil. Unlike an address, the number
// stays the same when the goroutine's stack moves.
func identityOf(pointer any) uint64 {
	if pointer == nil {
		return 0
	}
	return uint64(reflect.ValueOf(pointer).Pointer())
}

func typeName(value any) string { return reflect.TypeOf(value).String() }

// writeTo writes data to fd, and returns how many bytes it wrote.
func writeTo(fd uintptr, data []byte) int { return callWrite(syscall.Write, fd, data) }

// callWrite converts fd to the type that the operating system wants.
func callWrite[FD ~int | ~uintptr](write func(FD, []byte) (int, error), fd uintptr, data []byte) int {
	n, _ := write(FD(fd), data) // n is below 1 after an error
	return n
}
