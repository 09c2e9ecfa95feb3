//go:build go1.24

package recorder

// An openHash tracks a hash that a goroutine is feeding, so that its pieces (calls of Write) add up to one event. It is
// for hashes that are recognized only by their methods. Package instrument adds no field for the totals (see pieces.go)
// to such a type, so the goroutine keeps the totals and finds them by the hash's address.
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
	identity     uint64 // identityOf the hash
	message      uint64 // local.message when the event began
	initialState uint64 // fingerprintTarget of the hash before the first piece
	hasChanged   bool   // a piece has changed that fingerprint; never true if the hash keeps its state behind a pointer
	whole        [WholeWords]uint64
}

// WholeOf returns the running totals of a hash for the goroutine's current message, to pass to [BeginPiece]. hash is
// a pointer, or nil if the hash's address is not available. If the goroutine alternates between more hashes than
// local.hashes has room for, each piece of the additional hashes counts as an event.
func WholeOf(hash any) *[WholeWords]uint64 {
	g := goroutine()
	identity := identityOf(hash)
	h, isOpen := g.hashOf(identity)
	isReused := isOpen && h.hasChanged && h.whole[wholeBusy] == 0 && fingerprintTarget(hash) == h.initialState
	if !isOpen || isReused {
		*h = openHash{identity: identity, message: g.message, initialState: fingerprintTarget(hash)}
	}
	return &h.whole
}

// Fed notes whether a piece has changed a hash that was passed to [WholeOf]. Call it after [EndPiece].
func Fed(hash any) {
	if h, isOpen := goroutine().hashOf(identityOf(hash)); isOpen && !h.hasChanged {
		h.hasChanged = fingerprintTarget(hash) != h.initialState
	}
}

// hashOf returns the open hash with the given identity. If there is none, it returns the element of g.hashes to reuse.
func (g *local) hashOf(identity uint64) (_ *openHash, isOpen bool) {
	spare := &g.hashes[0]
	for i := range g.hashes {
		switch h := &g.hashes[i]; {
		case h.message != g.message || h.whole[wholeBytes]|h.whole[wholeBusy] == 0:
			spare = h
		case h.identity == identity:
			return h, true
		case spare.whole[wholeBusy] != 0: // spare is in a method, so it wraps the requested hash and must not be reused
			spare = h
		}
	}
	return spare, false
}
