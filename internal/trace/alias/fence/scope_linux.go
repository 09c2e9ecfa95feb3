package fence

// A Scope is one call of a function, or of a function literal, from which the change under test has removed a copy. It
// lists the views made in that call: the watched copies with which [Restore] and [Reuse] put the removed ones back.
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

// Returned runs after the function of s has passed the bytes of the removed copy with the given number to a callee, and
// that callee has returned. The next use of those bytes shows that the callee has kept them.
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

// watchAgain makes the pages of the view l inaccessible, and those of the views of l, so that the next use faults.
func (l *loan) watchAgain() {
	const maxRewatches = 16 // each time may cost a page fault
	if l.staysOpen || l.rewatchCount == maxRewatches {
		return
	}
	if l.protection != closed {
		l.rewatchCount++
		l.protect(closed)
	}
	for _, inner := range watchedLoansOf(l.bytes) {
		if inner != nil {
			inner.watchAgain()
		}
	}
}
