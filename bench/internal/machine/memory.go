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

// The first touch of a page of memory costs a fault, and on a virtual machine a fault costs
// more than most of what a message path does with the page. The first run would pay for
// all. So every run starts from one of two states. Warm: the Go heap and the pages of
// databases in memory come out of memory that is mapped already. Cold: all that a run
// allocates beyond what is live at its start is mapped on first touch.

// Warm maps n bytes of Go heap beyond what is live, by touching each page, and frees them.
// Call it immediately before the measured part: the runtime returns free pages beyond about
// 1.1 times its heap goal in the background. In a worker of package interleave, they stay mapped.
func Warm(n int) {
	touchHeap(n)
	collect()
}

// HeapState is the Go heap after a collection.
type HeapState struct{ live, allocated int64 }

// ReadHeap collects garbage and returns the state of the heap.
func ReadHeap() HeapState {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return HeapState{int64(m.HeapAlloc), int64(m.TotalAlloc)}
}

// HeapGrowth predicts how far n messages grow the heap, from its states around the warm-up:
// by all that they allocate, but no further than the collector lets it. Garbage peaks at
// the size of what was live in the previous cycle, about half of what the nodes retain in
// the end.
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

// collect frees what nothing refers to. A sync.Pool is emptied by the second collection only.
func collect() {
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

var reserved struct {
	sync.Mutex
	pages int // 0: none yet
}

// ReservePages maps memory for n database pages of pageSize bytes and gives it to SQLite,
// for the life of the process, as the place of its page caches. Databases in memory then
// touch no fresh memory until they have more than n pages between them, however often they
// are closed and opened again.
//
// SQLite accepts this only before the process opens its first database, and once.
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
	header := libc.Xcalloc(tls, 1, 4) // how many bytes SQLite keeps beside each cached page
	if header == 0 {
		return errors.New("allocate 4 bytes: out of memory")
	}
	defer libc.Xfree(tls, header)
	if err := configure(sqlite3.SQLITE_CONFIG_PCACHE_HDRSZ, header); err != nil {
		return err
	}
	slot := (pageSize + int(binary.NativeEndian.Uint32(libc.GoBytes(header, 4))) + 7) &^ 7
	memory := libc.Xmalloc(tls, libc.Tsize_t(slot*n))
	if memory == 0 {
		return fmt.Errorf("allocate %d bytes: out of memory", slot*n)
	}
	libc.Xmemset(tls, memory, 0, libc.Tsize_t(slot*n))
	if err := configure(sqlite3.SQLITE_CONFIG_PAGECACHE, memory, int32(slot), int32(n)); err != nil {
		libc.Xfree(tls, memory)
		return err
	}
	reserved.pages = n
	return nil
}
