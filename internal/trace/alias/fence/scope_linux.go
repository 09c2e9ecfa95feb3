package fence

// A Scope is one call of a function, or of a function literal, in which a copy was removed.
type Scope struct{ last *loan }

// End is deferred by that call. The next use of each of its views shows that the bytes outlive it.
func (s *Scope) End() {
	if s.last == nil {
		return
	}
	lock()
	defer unlock()
	for l := s.last; l != nil; l = l.previous {
		l.leave()
	}
}

// Returned follows a call that got the bytes of the removed copy with a number. Their next use shows that
// they outlive that call.
func (s *Scope) Returned(number int) {
	if s.last == nil {
		return
	}
	lock()
	defer unlock()
	for l := s.last; l != nil && !(l.copy == number && l.hasLeft); l = l.previous { // the earlier ones have left too
		if l.copy == number {
			l.leave()
		}
	}
}

func (l *loan) leave() {
	l.hasLeft = true
	l.closings = 0
	l.watchAgain()
}

// watchAgain closes a view, and the views of it, so that the next use is seen.
func (l *loan) watchAgain() {
	const maxClosings = 16 // each may cost a fault
	if l.staysOpen || l.closings == maxClosings {
		return
	}
	if l.protection != closed {
		l.closings++
		l.protect(closed)
	}
	for _, inner := range watching(l.bytes) {
		if inner != nil {
			inner.watchAgain()
		}
	}
}
