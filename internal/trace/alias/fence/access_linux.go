package fence

// A use is an access to a loan, or a return of its bytes.
type use struct {
	at        stack
	goroutine uint64
	write     bool
	isReturn  bool
}

// fault handles an access to protected pages. If the kind of access is not known, it counts as a
// read of closed pages or a write to readable ones, and no other holder is blamed for it.
func fault(address uintptr, write, known bool, goroutine uint64, at stack) bool {
	if !inArena(address) {
		return false
	}
	acquire()
	handled := false
	if l := loanAt(address); l != nil {
		if !known {
			write = l.protection != closed
		}
		handled = l.access(address, known, &use{at: at, goroutine: goroutine, write: write})
	}
	locked.Store(false)
	return handled
}

// kernel does for a system call what a fault would do. The kernel itself would return EFAULT.
func kernel(start, size uintptr, write bool) {
	if !inArena(start) {
		return
	}
	u := use{at: callers(), goroutine: goroutine(), write: write}
	lock()
	defer unlock()
	for address := start; address < start+size; {
		l := loanAt(address)
		if l == nil {
			return
		}
		if l.protection == closed || write && l.protection == readOnly {
			l.access(address, true, &u)
		}
		l.staysOpen = l.staysOpen || l.goroutine != u.goroutine
		address = l.pages.start + l.pages.size
	}
}

// access reports the use of a loan, and opens its pages.
func (l *loan) access(address uintptr, known bool, u *use) bool {
	l.reportUse(u)
	if u.write && l.firstWrite == 0 {
		l.firstWrite = address
		if known && l.isView() && l.origin != nil && l.ending == notEnded {
			l.endOtherHolders(&u.at)
		}
	}
	if l.firstWrite != 0 || l.ending != notEnded {
		return l.protect(readWrite)
	}
	return l.protect(readOnly)
}

// reportUse reports a use of l, which is also a use of the removed copies in which its origin lies.
func (l *loan) reportUse(u *use) {
	l.endIfChanged()
	for holder := l; holder != nil; holder = loanAt(spanOf(holder.origin).start) {
		if holder != l && holder.copy == 0 {
			continue
		}
		holder.noteRelease()
		if holder.copy != 0 && u.write {
			report(modified, holder, u)
		}
		if holder.ending.isRelease() || holder.ending != notEnded && !u.write { // a mere writer sees no wrong content
			report(invalid, holder, u)
		}
		switch {
		case holder.copy == 0:
		case holder.hasLeft:
			report(outlived, holder, u)
		case holder.goroutine != u.goroutine:
			report(elsewhere, holder, u)
		case !u.isReturn:
			report(contained, holder, u)
		}
	}
}
