package recorder

// An openHash adds up the pieces (see pieces.go) of a hash that is recognized only by its methods. Package instrument
// adds no field of WholeWords words to such a hash, so the goroutine keeps these words by the hash's address.
//
// The address alone does not tell one use from the next, because code in the hash's package needs neither Sum
// nor Reset, and a local variable has the same address in each call:
//
//	var s state
//	s.Write(wire)
//	return s.value
//
// So an event also ends when the hash is back in the state that it had before the first piece.
type openHash struct {
	owner      uint64 // identityOf the hash
	message    uint64 // local.message when the event began
	initial    uint64 // fingerprint of the hash's own memory before the first piece
	hasChanged bool   // a piece has changed that memory; never true if the hash keeps its state behind a pointer
	whole      [WholeWords]uint64
}

// WholeOf returns the words in which the goroutine adds up the pieces of a hash for its current
// message. hash is a pointer, or nil for a hash without an address. If the goroutine feeds more hashes
// in turn than local.hashes has room for, each piece of the additional hashes is an event.
func WholeOf(hash any) *[WholeWords]uint64 {
	g, owner := goroutine(), identityOf(hash)
	h, isOpen := g.hashOf(owner)
	isReused := isOpen && h.hasChanged && h.whole[wholeBusy] == 0 && fingerprintTarget(hash) == h.initial
	if !isOpen || isReused {
		*h = openHash{owner: owner, message: g.message, initial: fingerprintTarget(hash)}
	}
	return &h.whole
}

// Fed notes whether a piece has changed a hash that was passed to [WholeOf]. Call it after [EndPiece].
func Fed(hash any) {
	if h, isOpen := goroutine().hashOf(identityOf(hash)); isOpen && !h.hasChanged {
		h.hasChanged = fingerprintTarget(hash) != h.initial
	}
}

// hashOf returns the open hash of owner, or else the element of g.hashes to overwrite with it.
func (g *local) hashOf(owner uint64) (_ *openHash, isOpen bool) {
	spare := &g.hashes[0]
	for i := range g.hashes {
		switch h := &g.hashes[i]; {
		case h.message != g.message || h.whole[wholeBytes]|h.whole[wholeBusy] == 0:
			spare = h
		case h.owner == owner:
			return h, true
		case spare.whole[wholeBusy] != 0: // spare is inside a method, so it wraps owner's hash and should be kept
			spare = h
		}
	}
	return spare, false
}
