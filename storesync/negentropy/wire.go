package negentropy

import (
	"fmt"
	"math"
	"math/bits"

	"github.com/msgpath/msgpath/message"
)

// The first byte of a frame is 0x60 plus its protocol version, from 0 to 15. This package implements version 1.
const (
	versionByte    = 0x61
	minVersionByte = 0x60
	maxVersionByte = 0x6f
)

const (
	idSize         = len(message.Hash{})
	maxVarintBytes = 10
)

// mode is how a frame describes the items of a range.
type mode uint64

const (
	modeSkip        mode = iota // the range needs no comparison, so nothing describes its items
	modeFingerprint             // a fingerprint of the sender's items
	modeIDList                  // the ids of the sender's items
)

// A bound is the exclusive upper end of a range. It consists of a timestamp and a prefix of an id.
type bound struct {
	Item          // the id's bytes after the first prefixLen are 0
	prefixLen int // length of the id's prefix on the wire
}

// minimalBound returns the bound with the shortest id prefix that separates two items: a < bound <= b.
func minimalBound(a, b Item) bound {
	if a.Timestamp != b.Timestamp {
		return bound{Item: Item{Timestamp: b.Timestamp}}
	}
	n := 0
	for n < idSize-1 && a.ID[n] == b.ID[n] {
		n++
	}
	end := bound{Item: Item{Timestamp: b.Timestamp}, prefixLen: n + 1}
	copy(end.ID[:end.prefixLen], b.ID[:])
	return end
}

// A frameRange is one range in a frame. It begins where the previous range ends.
type frameRange struct {
	end         bound
	mode        mode
	fingerprint Fingerprint // set for modeFingerprint
	ids         []byte      // set for modeIDList; concatenated ids, a slice of the frame
}

// reader parses a frame. It allocates only errors.
type reader struct {
	frame     []byte
	off       int
	prevEnd   bound // end of the previous range
	limits    Limits
	numRanges int
	numIDs    int
}

// malformed returns an ErrMalformed about the bytes at offset off of a frame.
func malformed(off int, format string, args ...any) error {
	return fmt.Errorf("%w: offset %d: %s", ErrMalformed, off, fmt.Sprintf(format, args...))
}

// readVersion checks the frame's size, and returns its version byte.
func (r *reader) readVersion() (byte, error) {
	if err := checkLimit("bytes", len(r.frame), r.limits.PeerFrameBytes); err != nil {
		return 0, err
	}
	b, err := r.readBytes("version", 1)
	if err != nil {
		return 0, err
	}
	if b[0] < minVersionByte || b[0] > maxVersionByte {
		return 0, malformed(0, "version byte is %#x", b[0])
	}
	return b[0], nil
}

// more reports whether there is another range.
func (r *reader) more() bool { return r.off < len(r.frame) }

// readRange reads the next range.
func (r *reader) readRange() (frameRange, error) {
	r.numRanges++
	if err := checkLimit("ranges", r.numRanges, r.limits.PeerRanges); err != nil {
		return frameRange{}, err
	}
	end, err := r.readBound()
	if err != nil {
		return frameRange{}, err
	}
	rng := frameRange{end: end}
	modeOff := r.off
	m, err := r.readVarint("mode")
	if err != nil {
		return frameRange{}, err
	}
	rng.mode = mode(m)
	switch rng.mode {
	case modeSkip:
	case modeFingerprint:
		b, err := r.readBytes("fingerprint", uint64(len(rng.fingerprint)))
		if err != nil {
			return frameRange{}, err
		}
		rng.fingerprint = Fingerprint(b)
	case modeIDList:
		if rng.ids, err = r.readIDList(); err != nil {
			return frameRange{}, err
		}
	default:
		return frameRange{}, malformed(modeOff, "mode is %d", m)
	}
	return rng, nil
}

// readBound reads the end of a range.
func (r *reader) readBound() (bound, error) {
	boundOff := r.off
	delta, err := r.readVarint("timestamp")
	if err != nil {
		return bound{}, err
	}
	// A delta of 0 means infinity. Any other delta is 1 plus the difference from the previous timestamp.
	// An overflow means infinity too, as in the reference implementation.
	b := bound{Item: Item{Timestamp: Infinity}}
	if delta > 0 && delta-1 <= Infinity-r.prevEnd.Timestamp {
		b.Timestamp = r.prevEnd.Timestamp + delta - 1
	}
	lengthOff := r.off
	n, err := r.readVarint("length of an id's prefix")
	if err != nil {
		return bound{}, err
	}
	if n > uint64(idSize) {
		return bound{}, malformed(lengthOff, "an id's prefix is %d bytes long", n)
	}
	prefix, err := r.readBytes("an id's prefix", n)
	if err != nil {
		return bound{}, err
	}
	b.prefixLen = copy(b.ID[:], prefix)
	if b.Compare(r.prevEnd.Item) < 0 {
		return bound{}, malformed(boundOff, "bound is below the one before")
	}
	r.prevEnd = b
	return b, nil
}

// readIDList reads a count, and then that many ids.
func (r *reader) readIDList() ([]byte, error) {
	countOff := r.off
	n, err := r.readVarint("number of ids")
	if err != nil {
		return nil, err
	}
	if n > uint64(len(r.frame)-r.off)/uint64(idSize) {
		return nil, malformed(countOff, "%d ids in %d bytes", n, len(r.frame)-r.off)
	}
	r.numIDs += int(n)
	if err := checkLimit("ids", r.numIDs, r.limits.PeerIDs); err != nil {
		return nil, err
	}
	return r.readBytes("ids", n*uint64(idSize))
}

// readBytes returns the next n bytes as a slice of the frame. The parameter what is their name in an error.
func (r *reader) readBytes(what string, n uint64) ([]byte, error) {
	if n > uint64(len(r.frame)-r.off) {
		return nil, malformed(r.off, "%s: %d bytes wanted, %d left", what, n, len(r.frame)-r.off)
	}
	b := r.frame[r.off : r.off+int(n)]
	r.off += int(n)
	return b, nil
}

// readVarint reads a number in the format of appendVarint. The parameter what is its name in an error.
func (r *reader) readVarint(what string) (uint64, error) {
	var n uint64
	for i, c := range r.frame[r.off:] {
		if i == 0 && c == 0x80 {
			return 0, malformed(r.off, "%s begins with a zero", what)
		}
		if n > math.MaxUint64>>7 {
			return 0, malformed(r.off, "%s exceeds 64 bits", what)
		}
		n = n<<7 | uint64(c&0x7f)
		if c < 0x80 {
			r.off += i + 1
			return n, nil
		}
	}
	return 0, malformed(r.off, "%s ends early", what)
}

// writer writes a frame.
type writer struct {
	frame         []byte
	prevTimestamp uint64 // timestamp of the previous bound
}

func newWriter() *writer { return &writer{frame: []byte{versionByte}} }

// beginRange writes a range's end and mode.
func (w *writer) beginRange(end bound, m mode) {
	delta := uint64(0)
	if end.Timestamp != Infinity {
		delta = end.Timestamp - w.prevTimestamp + 1
	}
	w.prevTimestamp = end.Timestamp
	w.frame = appendVarint(w.frame, delta)
	w.frame = appendVarint(w.frame, uint64(end.prefixLen))
	w.frame = append(w.frame, end.ID[:end.prefixLen]...)
	w.frame = appendVarint(w.frame, uint64(m))
}

func (w *writer) writeSkip(end bound) { w.beginRange(end, modeSkip) }

func (w *writer) writeFingerprint(end bound, f Fingerprint) {
	w.beginRange(end, modeFingerprint)
	w.frame = append(w.frame, f[:]...)
}

// writeIDList writes a range with the ids of set's items with indexes from <= i < to.
func (w *writer) writeIDList(end bound, set Set, from, to int) {
	w.beginRange(end, modeIDList)
	w.frame = appendVarint(w.frame, uint64(to-from))
	for i := from; i < to; i++ {
		id := set.At(i).ID
		w.frame = append(w.frame, id[:]...)
	}
}

// appendVarint appends n in base 128, one digit per byte and in as few bytes as possible. Unlike in protobuf,
// the most significant digit comes first. Every byte but the last has its high bit set.
func appendVarint(b []byte, n uint64) []byte {
	for i := (bits.Len64(n|1) - 1) / 7; i > 0; i-- {
		b = append(b, byte(n>>(7*i))|0x80)
	}
	return append(b, byte(n)&0x7f)
}
