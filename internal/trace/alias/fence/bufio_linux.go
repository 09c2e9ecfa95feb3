package fence

// Token returns a loan of b, the result of Scanner.Bytes: a copy whose use after the next Scan is reported. Scan has
// already lent the token, but only the new loan records the source line that calls Bytes. Like lendBuffered, Token
// makes no loan if this call is not sampled or the bytes cannot be lent.
func Token(b []byte) []byte {
	if arena == nil || len(b) == 0 {
		return b
	}
	return lendBuffered(b, false)
}

// lendBuffered is the Lend hook. b is a part of a buffer of package bufio. lendBuffered returns a loan of b, or the
// bytes in the buffer if this call is not sampled or they cannot be lent.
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

// originOfLine returns the bytes in bufio's buffer that b is a copy of, if b is a loan of the kind line. Otherwise it
// returns b. The loan may have ended: a Scanner that has stopped keeps its last token, and Bytes and Text may still
// return it.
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

// onAdvance is the Advance hook. It ends the loans of lines and tokens in a buffer. Programs commonly use the result
// of Peek after Discard, so such a loan ends only if slides is set, that is, when the buffer's content moves.
func onAdvance(start, size uintptr, slides bool) {
	buffer := span{start, size}
	if !isWatched(buffer) {
		return
	}
	at := callers()
	lock()
	defer unlock()
	for _, l := range watchedLoansOf(buffer) {
		if l != nil && (l.kind == line || slides && l.dependsOn(buffer)) {
			l.end(advanced, &at)
		}
	}
}
