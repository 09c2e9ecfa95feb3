package machine

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"sync"

	"modernc.org/libc"
	sqlite3 "modernc.org/sqlite/lib"
)

// The first touch of a page of memory causes a page fault. On a virtual machine, the fault costs more than most of
// what a message path does with the page, and the first run would pay for the faults on behalf of all later runs.
// So every run starts from one of two states:
//   - Warm: the Go heap and the pages of in-memory databases use memory that is already mapped.
//   - Cold: whatever a run allocates beyond what is live at its start is mapped on first touch.

// Warm maps n bytes of Go heap beyond what is live, by touching each page, and frees them.
// Call it immediately before the measured part, because the runtime releases free pages beyond about 1.1 times its
// heap goal in the background. In a worker process of package interleave, which runs with GODEBUG=madvdontneed=0,
// the released pages stay mapped.
func Warm(n int) {
	touchHeap(n)
	collectGarbage()
}

// HeapState holds the live bytes and the cumulative allocated bytes of the Go heap after a garbage collection.
type HeapState struct{ live, allocated int64 }

// ReadHeap collects garbage and returns the state of the heap.
func ReadHeap() HeapState {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return HeapState{int64(m.HeapAlloc), int64(m.TotalAlloc)}
}

// HeapGrowth predicts by how many bytes n messages grow the heap. before and after are the heap's states around a
// warm-up of warmup messages, and retained estimates the bytes that the nodes hold at the end of the run.
//
// The heap grows by all that the messages allocate, but no further than the garbage collector lets it. Garbage peaks
// at the size of the live heap in the previous GC cycle, which is about half of retained.
func HeapGrowth(before, after HeapState, warmup, n int, retained int64) int {
	if warmup == 0 {
		return int(after.live + retained*3/2)
	}
	extrapolate := func(bytes int64) int64 { return max(0, bytes) / int64(warmup) * int64(n) }
	retained = min(retained, extrapolate(after.live-before.live))
	return int(min(after.live+retained*3/2, extrapolate(after.allocated-before.allocated)))
}

// Cold returns all free memory of the Go heap to the kernel.
func Cold() {
	runtime.GC()
	debug.FreeOSMemory()
}

// collectGarbage frees all unreachable memory. It collects twice, because only the second GC empties a sync.Pool.
func collectGarbage() {
	runtime.GC()
	runtime.GC()
}

// touchHeap allocates n bytes at once and writes to each of their pages.
func touchHeap(n int) {
	const chunk = 1 << 20
	chunks := make([][]byte, 0, n/chunk+1)
	for ; n > 0; n -= chunk {
		c := make([]byte, min(n, chunk))
		for i := 0; i < len(c); i += os.Getpagesize() {
			c[i] = 1
		}
		chunks = append(chunks, c)
	}
	runtime.KeepAlive(chunks)
}

// reserved records how many pages ReservePages has given to SQLite.
var reserved struct {
	sync.Mutex
	pages int
}

// ReservePages maps memory for n database pages of pageSize bytes, and makes SQLite use it for its page caches for
// the life of the process. In-memory databases then touch no fresh memory until they have more than n pages
// between them, however often they are closed and opened again.
//
// SQLite accepts the memory only once, and only before the process opens its first database.
func ReservePages(pageSize, n int) error {
	reserved.Lock()
	defer reserved.Unlock()
	if n <= reserved.pages {
		return nil
	}
	if reserved.pages > 0 {
		return fmt.Errorf("%d pages are reserved for the life of the process", reserved.pages)
	}
	tls := libc.NewTLS()
	defer tls.Close()
	configure := func(option int32, args ...any) error {
		list := libc.NewVaList(args...)
		if list == 0 {
			return errors.New("allocate arguments: out of memory")
		}
		defer libc.Xfree(tls, list)
		switch rc := sqlite3.Xsqlite3_config(tls, option, list); rc {
		case sqlite3.SQLITE_OK:
			return nil
		case sqlite3.SQLITE_MISUSE:
			return errors.New("the process has opened a database before")
		default:
			return fmt.Errorf("sqlite3_config(%d) returned %d", option, rc)
		}
	}
	headerSizePtr := libc.Xcalloc(tls, 1, 4) // receives the number of bytes that SQLite keeps beside each cached page
	if headerSizePtr == 0 {
		return errors.New("allocate 4 bytes: out of memory")
	}
	defer libc.Xfree(tls, headerSizePtr)
	if err := configure(sqlite3.SQLITE_CONFIG_PCACHE_HDRSZ, headerSizePtr); err != nil {
		return err
	}
	slotSize := (pageSize + int(binary.NativeEndian.Uint32(libc.GoBytes(headerSizePtr, 4))) + 7) &^ 7
	memory := libc.Xmalloc(tls, libc.Tsize_t(slotSize*n))
	if memory == 0 {
		return fmt.Errorf("allocate %d bytes: out of memory", slotSize*n)
	}
	libc.Xmemset(tls, memory, 0, libc.Tsize_t(slotSize*n))
	if err := configure(sqlite3.SQLITE_CONFIG_PAGECACHE, memory, int32(slotSize), int32(n)); err != nil {
		libc.Xfree(tls, memory)
		return err
	}
	reserved.pages = n
	return nil
}
