package relay

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	pool "github.com/libp2p/go-buffer-pool"
	"google.golang.org/protobuf/encoding/protowire"
)

// publishField is the number of the field of an RPC that holds its messages.
const publishField = 2

// maxFieldHeader is the length of a field's tag and of its length or value, at most.
const maxFieldHeader = 2 * binary.MaxVarintLen64

var errMalformedRPC = errors.New("malformed RPC")

// frames reads a stream of length-prefixed RPCs and yields each top-level field as an RPC of
// its own. gossipsub puts all messages of an RPC into its queues at once, and an RPC may hold
// thousands; one at a time, they can wait for room.
type frames struct {
	from  *bufio.Reader
	limit int                                // of an RPC, in bytes
	admit func(size int, message bool) error // called before each field is yielded; may block

	// replace is given each field that holds a message, and returns the field to yield instead,
	// or nil for none. It may write to the field, and keeps none of it. Without replace, fields
	// pass through without a copy.
	replace func(field []byte) []byte

	err    error  // ends the stream; gossipsub reads once more after the first error
	rest   int    // bytes of the current RPC behind the current field
	prefix []byte // unread part of the current field's length prefix
	body   int    // unread bytes of the current field, if it passes through
	held   []byte // unread part of the current field, if it was replaced
	buffer []byte // from the pool, while held may be in it
	space  [binary.MaxVarintLen64]byte
}

func newFrames(from io.Reader, limit int, admit func(size int, message bool) error) *frames {
	return &frames{from: bufio.NewReaderSize(from, 2*maxFieldHeader), limit: limit, admit: admit}
}

func (f *frames) Read(b []byte) (n int, err error) {
	for f.err == nil && len(f.prefix) == 0 && f.body == 0 && len(f.held) == 0 {
		f.err = f.next()
	}
	if f.err != nil {
		return 0, f.err
	}
	if len(f.prefix) > 0 {
		n = copy(b, f.prefix)
		f.prefix = f.prefix[n:]
		return n, nil
	}
	if len(f.held) > 0 {
		n = copy(b, f.held)
		if f.held = f.held[n:]; len(f.held) == 0 {
			pool.Put(f.buffer)
			f.held, f.buffer = nil, nil
		}
		return n, nil
	}
	n, err = f.from.Read(b[:min(len(b), f.body)])
	f.body -= n
	return n, withinRPC(err)
}

// next begins the next field. An empty RPC counts as one.
func (f *frames) next() error {
	if f.rest == 0 {
		size, err := binary.ReadUvarint(f.from)
		if err != nil {
			return err
		}
		if size > uint64(f.limit) {
			return fmt.Errorf("RPC of %d bytes, want at most %d", size, f.limit)
		}
		f.rest = int(size)
	}
	header, err := f.from.Peek(min(f.rest, maxFieldHeader))
	if err != nil {
		return withinRPC(err)
	}
	size, message, err := fieldSize(header, f.rest)
	if err != nil {
		return err
	}
	if err := f.admit(size, message); err != nil {
		return err
	}
	f.rest -= size
	if message && f.replace != nil {
		return f.hold(size)
	}
	f.prefix, f.body = binary.AppendUvarint(f.space[:0], uint64(size)), size
	return nil
}

// hold reads a whole field, and begins its replacement.
func (f *frames) hold(size int) error {
	field := pool.Get(size)
	if _, err := io.ReadFull(f.from, field); err != nil {
		pool.Put(field)
		return withinRPC(err)
	}
	if f.held = f.replace(field); f.held == nil {
		pool.Put(field)
		return nil
	}
	f.buffer, f.prefix = field, binary.AppendUvarint(f.space[:0], uint64(len(f.held)))
	return nil
}

// fieldSize returns the size of the field that begins with header and has at most room bytes,
// and whether it is a message.
//
//msgpath:uncounted reads the header of an RPC's field, and nothing of a message
func fieldSize(header []byte, room int) (size int, message bool, err error) {
	if room == 0 {
		return 0, false, nil
	}
	number, kind, tag := protowire.ConsumeTag(header)
	if tag < 0 {
		return 0, false, errMalformedRPC
	}
	if kind != protowire.BytesType { // unknown to gossipsub
		value := protowire.ConsumeFieldValue(number, kind, header[tag:])
		if value < 0 {
			return 0, false, errMalformedRPC
		}
		return tag + value, false, nil
	}
	length, n := protowire.ConsumeVarint(header[tag:])
	if n < 0 || length > uint64(room-tag-n) {
		return 0, false, errMalformedRPC
	}
	return tag + n + int(length), number == publishField, nil
}

// withinRPC returns the error of a read that an RPC still needed.
func withinRPC(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}
