package fence

// fault handles an access to protected pages. If the kind of access is not known, it counts as a
// read of closed pages or a write to readable ones, and no other holder is blamed for it.
func fault(address uintptr, write, known bool, at stack) bool {
	if !inArena(address) {
		return false
	}
	acquire()
	handled := false
	if l := loanAt(address); l != nil {
		if !known {
			write = l.protection != closed
		}
		handled = l.access(address, write, known, &at)
	}
	locked.Store(false)
	return handled
}

// kernel does for a system call what a fault would do. The kernel itself would return EFAULT.
func kernel(start, size uintptr, write bool) {
	if !inArena(start) {
		return
	}
	at := callers()
	lock()
	defer unlock()
	for address := start; address < start+size; {
		l := loanAt(address)
		if l == nil {
			return
		}
		if l.protection == closed || write && l.protection == readOnly {
			l.access(address, write, true, &at)
		}
		address = l.pages.start + l.pages.size
	}
}

// access reports the use of a loan if it has ended, and opens its pages.
func (l *loan) access(address uintptr, write, known bool, at *stack) bool {
	if l.protection == closed {
		l.endIfChanged()
		switch {
		case l.ending.isRelease(), l.ending != notEnded && !write: // a mere writer sees no wrong content
			report(endingNames[l.ending], l, at)
		case l.isShared:
			report("shared", l, at)
		}
	}
	if write && l.firstWrite == 0 {
		l.firstWrite = address
		if known && l.isView() && l.ending == notEnded {
			l.endOtherHolders(at)
		}
	}
	if l.firstWrite != 0 || l.ending != notEnded {
		return l.protect(readWrite)
	}
	return l.protect(readOnly)
}
