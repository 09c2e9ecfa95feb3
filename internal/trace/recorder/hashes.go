package recorder

// An openHash stands in for the field of WholeWords words in a hash that is known only by its shape.
//
// Its address alone does not tell one use from the next, because code in the hash's package needs neither Sum
// nor Reset, and a local variable has the same address in each call:
//
//	var s state
//	s.Write(wire)
//	return s.value
//
// So an event also ends when the hash is back in the state that it had before the first piece.
type openHash struct {
	owner   uint64 // see identityOf
	message uint64
	initial uint64 // fingerprint of the hash's own memory before the first piece
	changes bool   // a piece has changed that memory, which it does not if the state is behind a pointer
	whole   [WholeWords]uint64
}

// WholeOf returns the words in which the goroutine adds up the pieces of a hash for its current
// message. hash is a pointer, or nil for one without an address. If the goroutine feeds more hashes
// in turn than it has room for, each piece of the further ones is an event.
func WholeOf(hash any) *[WholeWords]uint64 {
	g, owner := goroutine(), identityOf(hash)
	h, isOpen := g.hashOf(owner)
	isReused := isOpen && h.changes && h.whole[wholeBusy] == 0 && fingerprintTarget(hash) == h.initial
	if !isOpen || isReused {
		*h = openHash{owner: owner, message: g.message, initial: fingerprintTarget(hash)}
	}
	return &h.whole
}

// Fed follows the [EndPiece] of a hash that was passed to [WholeOf].
func Fed(hash any) {
	if h, isOpen := goroutine().hashOf(identityOf(hash)); isOpen && !h.changes {
		h.changes = fingerprintTarget(hash) != h.initial
	}
}

// hashOf returns the open hash of an owner, or else the place for it.
func (g *local) hashOf(owner uint64) (_ *openHash, isOpen bool) {
	spare := &g.hashes[0]
	for i := range g.hashes {
		switch h := &g.hashes[i]; {
		case h.message != g.message || h.whole[wholeBytes]|h.whole[wholeBusy] == 0:
			spare = h
		case h.owner == owner:
			return h, true
		case spare.whole[wholeBusy] != 0: // it wraps this hash
			spare = h
		}
	}
	return spare, false
}
