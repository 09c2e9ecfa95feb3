package fence

func lendBuffered(b []byte, isPeeked bool) []byte {
	if !isSampled() {
		return b
	}
	at := callers()
	lock()
	defer unlock()
	k := line
	if isPeeked {
		k = peeked
	}
	if !canLend(k, b, len(b)) {
		return b
	}
	l, lent := lendCopy(k, b, len(b), &at)
	l.origin = b
	watch(l)
	return lent
}

// advance ends the lines of a buffer. Programs commonly use the result of Peek after Discard, so
// that ends only when the buffer's content moves.
func advance(start, size uintptr, slides bool) {
	buffer := span{start, size}
	if !isWatched(buffer) {
		return
	}
	at := callers()
	lock()
	defer unlock()
	for _, l := range watching(buffer) {
		if l != nil && (l.kind == line || slides && l.holds(buffer)) {
			l.end(advanced, &at)
		}
	}
}
