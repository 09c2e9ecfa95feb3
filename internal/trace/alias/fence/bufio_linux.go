package fence

// Token lends the result of Scanner.Bytes anew, to the line that calls it.
func Token(b []byte) []byte {
	if arena == nil || len(b) == 0 {
		return b
	}
	return lendBuffered(b, false)
}

func lendBuffered(b []byte, isPeeked bool) []byte {
	b = originOfLine(b)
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

// originOfLine returns the origin of a lent line, and else b. That loan may have ended: a Scanner that has
// stopped keeps its last token, and Bytes and Text may still return it.
func originOfLine(b []byte) []byte {
	if !inArena(spanOf(b).start) {
		return b
	}
	lock()
	defer unlock()
	if l := loanAt(spanOf(b).start); l != nil && l.kind == line && l.bytes == spanOf(b) {
		return l.origin
	}
	return b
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
