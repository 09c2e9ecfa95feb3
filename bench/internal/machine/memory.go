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

// The first access to a page of memory causes a page fault. On a virtual machine, the fault takes longer than most of
// the work that the benchmarked code does on the page. The first run of a benchmark would take these faults, and later
// runs would reuse the mapped pages. To make runs comparable, every run starts from one of two states:
//   - Warm: the memory for the Go heap and for the pages of in-memory databases is already mapped.
//   - Cold: free memory has been returned to the kernel, so a run takes page faults for all that it allocates beyond
//     the heap that is live at its start.

// Warm ensures that n bytes of Go heap are mapped in addition to the live heap. It allocates n bytes, writes to each
// page, and frees them again.
//
// Call Warm immediately before the measurement. In the background, the runtime returns free pages to the kernel while
// the heap is larger than about 1.1 times the heap goal. With GODEBUG=madvdontneed=0, those pages stay mapped.
// Package interleave sets that for a worker process unless Job.Cold is set, so such a worker may call Warm and then
// wait for its turn.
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

// HeapGrowth predicts by how many bytes a run of n messages grows the heap. before and after are the heap's states
// before and after the warm-up, and warmup is the number of warm-up messages. retained estimates how many bytes the
// benchmark's nodes still hold at the end of the run.
//
// The prediction is the smaller of two amounts:
//   - All that the messages allocate, extrapolated from the warm-up.
//   - The growth that the garbage collector allows: retained, plus garbage up to the size of the live heap in the
//     previous GC cycle, which is about after.live + retained/2.
//
// retained is first capped at the warm-up's growth of the live heap, scaled to n messages. If warmup is 0, the
// prediction is the second amount, with retained uncapped.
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

// touchHeap allocates n bytes in chunks that are all live at the same time, and writes to each of their pages.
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

// ReservePages maps memory for n database pages of pageSize bytes, and makes SQLite use that memory for its page caches
// for the life of the process. In-memory databases then need no newly mapped memory for their pages until they have
// more than n pages in total, however often they are closed and opened again.
//
// The memory can be given to SQLite only once, and only before the process opens its first database.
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
		vaList := libc.NewVaList(args...)
		if vaList == 0 {
			return errors.New("allocate arguments: out of memory")
		}
		defer libc.Xfree(tls, vaList)
		switch rc := sqlite3.Xsqlite3_config(tls, option, vaList); rc {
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
