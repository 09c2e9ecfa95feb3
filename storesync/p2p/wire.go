package p2p

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/multiformats/go-varint"
)

// duplex is a libp2p stream or a net.Conn.
type duplex interface {
	io.ReadWriter
	SetReadDeadline(time.Time) error
	SetWriteDeadline(time.Time) error
}

// bufferSize is how much is collected before a write. A larger message is written directly.
const bufferSize = 16 << 10

// patience is how long a peer may be silent before its first frame, and how long a session
// may have waited for its peer when other peers want its place.
const patience = 2 * time.Second

// slowest is the number of bytes that make up for a second of waiting. A peer that sends or
// takes fewer only keeps its session alive.
const slowest = 4 << 10

// wire reads and writes frames. The sides take turns, so one goroutine does both.
type wire struct {
	stream duplex
	step   time.Duration // for one frame, either way
	end    time.Time     // of the session
	in     *bufio.Reader
	out    *bufio.Writer
	due    time.Time // when out is flushed at the latest, if frames keep coming

	bytesIn, bytesOut uint64
	waited            time.Duration             // time spent on waiting for the peer, less what its bytes made up for
	idleSince         atomic.Pointer[time.Time] // begin of a read or write that waits for the peer, less waited; nil: none does
}

func newWire(stream duplex, step time.Duration, end time.Time) *wire {
	w := &wire{stream: stream, step: step, end: end}
	w.in = bufio.NewReaderSize(transport{w, stream.Read, &w.bytesIn}, bufferSize)
	w.out = bufio.NewWriterSize(transport{w, stream.Write, &w.bytesOut}, bufferSize)
	return w
}

// idle returns how long the session has waited for its peer, less what the peer's bytes made
// up for; 0 while it does not wait.
func (w *wire) idle() time.Duration {
	if since := w.idleSince.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}

// transport is one direction of a wire's stream. It counts the bytes, and notes when it
// waits for the peer.
type transport struct {
	wire  *wire
	carry func([]byte) (int, error)
	n     *uint64
}

func (t transport) Read(b []byte) (int, error)  { return t.wait(b) }
func (t transport) Write(b []byte) (int, error) { return t.wait(b) }

func (t transport) wait(b []byte) (int, error) {
	since := time.Now().Add(-t.wire.waited)
	t.wire.idleSince.Store(&since)
	n, err := t.carry(b)
	t.wire.idleSince.Store(nil)
	t.wire.waited = max(0, time.Since(since)-time.Duration(n)*time.Second/slowest)
	*t.n += uint64(n)
	return n, err
}

// deadline returns the end of a step that begins now.
func (w *wire) deadline() time.Time {
	if d := time.Now().Add(w.step); d.Before(w.end) {
		return d
	}
	return w.end
}

// write writes a frame with these parts of a body. The frame may stay in the buffer until
// flush. Frames that come slowly, from a slow store, are flushed before the peer's step is over.
func (w *wire) write(k kind, parts ...[]byte) error {
	if err := w.stream.SetWriteDeadline(w.deadline()); err != nil {
		return fmt.Errorf("write %v: %w", k, err)
	}
	if w.out.Buffered() == 0 {
		w.due = time.Now().Add(w.step / 4)
	}
	size := kindSize
	for _, p := range parts {
		size += len(p)
	}
	var head [maxVarint + kindSize]byte
	_, err := w.out.Write(append(binary.AppendUvarint(head[:0], uint64(size)), byte(k)))
	for _, p := range parts {
		if err == nil {
			_, err = w.out.Write(p)
		}
	}
	if err == nil && time.Now().After(w.due) {
		err = w.out.Flush()
	}
	if err != nil {
		return fmt.Errorf("write %v: %w", k, err)
	}
	return nil
}

func (w *wire) flush() error {
	if err := w.stream.SetWriteDeadline(w.deadline()); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	if err := w.out.Flush(); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	return nil
}

// read flushes and reads a frame of up to limit bytes, including its kind.
func (w *wire) read(limit int) (kind, []byte, error) {
	if err := w.flush(); err != nil {
		return 0, nil, err
	}
	if err := w.stream.SetReadDeadline(w.deadline()); err != nil {
		return 0, nil, fmt.Errorf("read frame: %w", err)
	}
	size, err := varint.ReadUvarint(w.in)
	switch {
	case errors.Is(err, varint.ErrOverflow), errors.Is(err, varint.ErrNotMinimal):
		return 0, nil, faultf("length of a frame: %w", err)
	case err != nil:
		return 0, nil, fmt.Errorf("read frame: %w", unexpectedEOF(err))
	case size == 0, size > uint64(limit):
		return 0, nil, faultf("frame of %d bytes: want 1 to %d", size, limit)
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(w.in, frame); err != nil {
		return 0, nil, fmt.Errorf("read frame of %d bytes: %w", size, unexpectedEOF(err))
	}
	return kind(frame[0]), frame[kindSize:], nil
}

// unexpectedEOF returns io.ErrUnexpectedEOF for io.EOF, and other errors as they are.
func unexpectedEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// expect reads a frame of one kind. The peer may decline instead.
func (w *wire) expect(want kind, limit int) ([]byte, error) {
	got, body, err := w.read(limit)
	switch {
	case err != nil:
		return nil, err
	case got == kindDecline:
		return nil, fmt.Errorf("%w: %.*q", ErrDeclined, maxReason, body)
	case got != want:
		return nil, unexpected(got, want)
	}
	return body, nil
}

func unexpected(got kind, want ...kind) error {
	if got == kindMessage {
		return fmt.Errorf("%w: want %v", errUnasked, want)
	}
	return faultf("got %v: want %v", got, want)
}
