package fence

import (
	"sync/atomic"
	"syscall"
	"unsafe"
)

// A kind says what is lent. The names are part of the reports.
type kind uint8

const (
	removedCopy  kind = iota // what the base copied, and the change only refers to
	unsafeString             // a string that shares the memory of a slice
	pooled                   // a buffer from a sync.Pool
	line                     // the token of a Scanner, or the result of ReadSlice or ReadLine
	peeked                   // the result of Reader.Peek
	argument                 // of a method that must not keep it
	reusedBuffer             // what the base allocated for each use, and the change takes from older memory
)

var kindNames = [...]string{"uncopied", "string", "pool", "bufio", "bufio", "argument", "reused"}

// An ending says why a loan is over. The names are part of the reports.
type ending uint8

const (
	notEnded    ending = iota
	putBack            // into its pool
	advanced           // package bufio has read on
	returned           // the method has returned
	overwritten        // by a known call
	changed            // by code that is not known
	written            // by another holder
)

var endingNames = [...]string{"", "put", "advanced", "returned", "overwritten", "changed", "written"}

// isRelease reports whether the holder has lost the memory, and not only its content.
func (e ending) isRelease() bool { return e == putBack || e == advanced || e == returned }

const (
	closed    = syscall.PROT_NONE
	readOnly  = syscall.PROT_READ
	readWrite = syscall.PROT_READ | syscall.PROT_WRITE

	arenaSize    = 1 << 30
	smallestPage = 4096
	maxLoans     = 1 << 14 // each splits a mapping, of which Linux allows 65,530
	maxSize      = 1 << 22 // of one loan
)

// A span is a range of addresses.
type span struct{ start, size uintptr }

func spanOf(b []byte) span {
	return span{uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b))}
}

func (s span) overlaps(t span) bool {
	return s.size > 0 && t.size > 0 && s.start < t.start+t.size && t.start < s.start+s.size
}

type loan struct {
	kind       kind
	bytes      span // what the program holds
	pages      span
	protection uintptr

	origin   []byte // what the program would hold without the check
	snapshot []byte // of a view: the origin's content at the start
	isSpare  bool   // the capacity of a view beyond its length
	isInput  bool   // a test has passed the origin to the code
	depth    int    // number of the views in which the origin lies

	home    home // of a pooled buffer
	isOwned bool // the pooled buffer is surely no constant

	copy      int    // number of the removed copy, or 0
	goroutine uint64 // that has made the view
	previous  *loan  // in the view's [Scope]
	hasLeft   bool   // the call that made the view has returned
	staysOpen bool   // another goroutine may be in a system call with these bytes
	closings  int    // by watchAgain

	firstWrite uintptr // address within bytes, or 0
	wasCopied  bool    // a removed copy had its origin here
	ending     ending

	made, ended stack
}

// isView reports whether the program itself would hold the origin, and see its changes.
func (l *loan) isView() bool {
	return l.kind == removedCopy || l.kind == reusedBuffer || l.kind == unsafeString
}

var (
	locked   atomic.Bool
	arena    []byte // nil while the check is off
	pageSize = syscall.Getpagesize()
	used     int // bytes of the arena
	loans    [maxLoans]loan
	count    atomic.Int32                     // of loans
	owners   [arenaSize / smallestPage]uint16 // for each page, the index of its loan plus 1
)

// acquire takes the lock in the signal handler, which cannot be preempted anyway.
func acquire() {
	for !locked.CompareAndSwap(false, true) {
		_, _, _ = syscall.RawSyscall(syscall.SYS_SCHED_YIELD, 0, 0, 0)
	}
}

func lock() {
	pin()
	acquire()
}

func unlock() {
	locked.Store(false)
	unpin()
}

func inArena(address uintptr) bool { return address-spanOf(arena).start < uintptr(len(arena)) }

// loanAt returns the loan whose pages contain an address, or nil.
func loanAt(address uintptr) *loan {
	if !inArena(address) {
		return nil
	}
	owner := owners[(address-spanOf(arena).start)/uintptr(pageSize)]
	if owner == 0 {
		return nil
	}
	return &loans[owner-1]
}

// hasRoom reports whether a loan of a size fits, with its spare capacity and a snapshot. The last
// quarter is reserved for removed copies, so that a long test cannot crowd them out.
func hasRoom(k kind, size int) bool {
	if size == 0 || size > maxSize {
		return false
	}
	quarters := 3
	if k == removedCopy || k == reusedBuffer {
		quarters = 4
	}
	if int(count.Load())+2 > maxLoans/4*quarters || used+2*size+3*pageSize > len(arena)/4*quarters {
		reportFull()
		return false
	}
	return true
}

// isStable reports whether b can be read without a fault for as long as no loan around it ends.
func isStable(b []byte) bool {
	if outer := loanAt(spanOf(b).start); outer != nil {
		return !outer.isView() && outer.ending == notEnded
	}
	return cap(b) == 0 || isGoMemory(unsafe.Pointer(unsafe.SliceData(b)))
}

func isGoMemory(p unsafe.Pointer) bool {
	_, isGo := objectSize(p)
	return isGo
}

func canLend(k kind, b []byte, size int) bool { return hasRoom(k, size) && isStable(b) }

// take returns fresh pages for size bytes.
func take(size int) []byte {
	start := used
	used += (size + pageSize - 1) / pageSize * pageSize
	return arena[start:used:used]
}

// newLoan lends b, which lies in the given pages.
func newLoan(k kind, b, pages []byte, at *stack) *loan {
	index := count.Add(1) - 1
	l := &loans[index]
	*l = loan{kind: k, bytes: spanOf(b), pages: spanOf(pages), protection: readWrite, made: *at}
	first := int(l.pages.start-spanOf(arena).start) / pageSize
	for page := range len(pages) / pageSize {
		owners[first+page] = uint16(index + 1)
	}
	return l
}

// lendCopy lends a copy of origin that has room for size bytes.
func lendCopy(k kind, origin []byte, size int, at *stack) (*loan, []byte) {
	pages := take(size)
	copy(pages, origin)
	return newLoan(k, pages[:size], pages, at), pages[:size:size]
}

func (l *loan) content() []byte {
	start := l.bytes.start - spanOf(arena).start
	return arena[start : start+l.bytes.size]
}

// protect reports whether the pages now have a protection.
func (l *loan) protect(protection uintptr) bool {
	if _, _, errno := syscall.RawSyscall(syscall.SYS_MPROTECT, l.pages.start, l.pages.size, protection); errno != 0 {
		return false
	}
	l.protection = protection
	return true
}

// end closes a loan, and with it the views of its bytes. The first reason stands.
func (l *loan) end(why ending, at *stack) {
	if l.ending != notEnded {
		return
	}
	l.ending, l.ended = why, *at
	l.protect(closed)
	for _, inner := range watching(l.bytes) {
		if inner != nil {
			inner.end(why, at)
		}
	}
}
