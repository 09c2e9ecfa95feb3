package slowlink

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestDeadlinesWindowAndClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		link := Link{Delay: time.Second, BitsPerSecond: 8 * maxSegmentBytes}
		near, far := Pipe(NewLine(link), NewLine(link), nil, nil)
		_ = far.SetReadDeadline(time.Now().Add(time.Hour))
		if _, err := far.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("read from a silent peer: %v", err)
		}
		_ = far.SetReadDeadline(time.Time{})

		_ = near.SetWriteDeadline(time.Now().Add(3500 * time.Millisecond))
		written, err := near.Write(make([]byte, 1<<20))
		if written < link.windowBytes() || written >= link.windowBytes()+maxSegmentBytes ||
			!errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("wrote %d bytes to a peer that does not read, want the window of %d: %v", written, link.windowBytes(), err)
		}
		_ = near.Close()
		if data, err := io.ReadAll(far); len(data) != 3*maxSegmentBytes || err != nil {
			t.Errorf("read %d bytes, want the %d that had left before the close: %v", len(data), 3*maxSegmentBytes, err)
		}
		if _, err := near.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
			t.Errorf("read after the close: %v", err)
		}
	})
}

// Bytes arrive after the link's delay (1 s) plus their transmission time (2 s), and are counted. EOF follows them.
func TestSplice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		link := Link{Delay: time.Second, BitsPerSecond: 8000}
		forth, back := NewLine(link), NewLine(link)
		sender, a := net.Pipe()
		b, receiver := net.Pipe()
		go Splice(a, b, forth, back)
		began := time.Now()
		_, _ = sender.Write(make([]byte, 2000))
		if _, err := io.ReadFull(receiver, make([]byte, 2000)); err != nil || time.Since(began) != 3*time.Second {
			t.Errorf("arrived after %v, want 3s: %v", time.Since(began), err)
		}
		_ = sender.Close()
		if _, err := receiver.Read(make([]byte, 1)); err != io.EOF || forth.Bytes() != 2000 || back.Bytes() != 0 {
			t.Errorf("%v after %d bytes forth and %d back", err, forth.Bytes(), back.Bytes())
		}
	})
}
