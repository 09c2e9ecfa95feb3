package fence

// A Scope is one call of a function, or of a function literal, in which a copy was removed.
type Scope struct{ last *loan } // last is the newest view of the call, and loan.previous leads to the others

// End is deferred by the call that s stands for. After End, the next use of each view of s shows that its bytes
// outlive the call.
func (s *Scope) End() {
	if s.last == nil {
		return
	}
	lock()
	defer unlock()
	for l := s.last; l != nil; l = l.previous {
		l.markCallReturned()
	}
}

// Returned runs after a call that got the bytes of the removed copy with the given number. The next use of those
// bytes shows that they outlive that call.
func (s *Scope) Returned(number int) {
	if s.last == nil {
		return
	}
	lock()
	defer unlock()
	// The loop stops at a view of this copy that is marked already, because the earlier ones are marked too.
	for l := s.last; l != nil && !(l.copyNumber == number && l.callHasReturned); l = l.previous {
		if l.copyNumber == number {
			l.markCallReturned()
		}
	}
}

func (l *loan) markCallReturned() {
	l.callHasReturned = true
	l.rewatchCount = 0
	l.watchAgain()
}

// watchAgain closes the pages of a view, and those of the views of it, so that the next use is seen.
func (l *loan) watchAgain() {
	const maxRewatches = 16 // each time may cost a page fault
	if l.staysOpen || l.rewatchCount == maxRewatches {
		return
	}
	if l.protection != closed {
		l.rewatchCount++
		l.protect(closed)
	}
	for _, inner := range loansWatching(l.bytes) {
		if inner != nil {
			inner.watchAgain()
		}
	}
}
