package mplex

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/libp2p/go-libp2p/core/network"
)

// The frames are written from the specification: uvarint(id<<3 | flag), uvarint(length), data.
// The opener's flags are 0 new, 2 data, 4 close and 6 reset; the other side's 1, 3 and 5.
func TestWire(t *testing.T) {
	bubble(t, "a stream of ours, half-closed", func(t *testing.T) {
		c, p := withRawPeer(t, new(fakeScope))
		open(t, c)
		s := open(t, c)
		write(t, s, []byte("hi"))
		s.CloseWrite()
		p.expect("00 00  08 00  0a 02 6869  0c 00")
		if _, err := s.Write([]byte("x")); err == nil {
			t.Error("Write after CloseWrite succeeds")
		}
		p.send("09 01 6f  09 00  09 01 6b  0b 00  09 01 21")
		wantRest(t, s, "ok")
	})
	bubble(t, "a stream of the peer's, with a name and a long id, a byte at a time", func(t *testing.T) {
		c, p := withRawPeer(t, new(fakeScope))
		for b := range strings.FieldsSeq("e0 12 03 33 30 30  e2 12 02 68 69  e4 12 00") { // id 300
			p.send(b)
		}
		s := accept(t, c)
		wantRest(t, s, "hi")
		write(t, s, make([]byte, 200))
		s.Close()
		p.expect("e112 c801" + strings.Repeat("00", 200) + "e312 00")
	})
	bubble(t, "both sides use one number", func(t *testing.T) {
		c, p := withRawPeer(t, new(fakeScope))
		ours := open(t, c)
		p.send("00 00  02 01 61  01 01 62  04 00  03 00")
		wantRest(t, accept(t, c), "a")
		wantRest(t, ours, "b")
	})
	bubble(t, "resets that we send", func(t *testing.T) {
		c, p := withRawPeer(t, new(fakeScope))
		p.send("10 00  12 01 61")
		theirs, ours := accept(t, c), open(t, c)
		p.expect("00 00")
		for range 2 {
			theirs.Reset()
			ours.ResetWithError(network.StreamRateLimited)
		}
		ours.Close()
		p.expect("15 00  06 00")
		wantReset(t, theirs)
	})
	bubble(t, "resets that we get", func(t *testing.T) {
		c, p := withRawPeer(t, new(fakeScope))
		p.send("00 00")
		streams := []network.MuxedStream{accept(t, c), open(t, c)}
		p.send("02 01 61  06 00  05 00")
		for _, s := range streams {
			wantReset(t, s)
			if _, err := s.Write([]byte("x")); !errors.Is(err, network.ErrReset) {
				t.Errorf("Write: %v, want a reset", err)
			}
			if err := s.Close(); !errors.Is(err, network.ErrReset) {
				t.Errorf("Close: %v, want a reset", err)
			}
			s.Reset()
		}
		p.expect("00 00")
	})
	bubble(t, "nothing is sent on streams that have ended or never were", func(t *testing.T) {
		c, p := withRawPeer(t, new(fakeScope))
		p.send("00 00  04 00")
		s := accept(t, c)
		s.CloseWrite()
		s.Reset()
		p.send("02 01 61  3a 01 61  39 01 61  3b 00  3c 00  3d 00  3e 00")
		p.expect("03 00")
		if c.IsClosed() {
			t.Error("the connection has ended")
		}
	})
	bubble(t, "CloseRead discards and leaves writing open", func(t *testing.T) {
		scope := new(fakeScope)
		c, p := withRawPeer(t, scope)
		p.send("00 00  02 01 61")
		s := accept(t, c)
		s.CloseRead()
		p.send("02 01 62")
		wantReset(t, s)
		write(t, s, []byte("c"))
		p.expect("01 01 63")
		if now, _ := scope.buffered(); now != 0 {
			t.Errorf("%d bytes are buffered", now)
		}
	})
	bubble(t, "only a closed stream is complete when the peer hangs up", func(t *testing.T) {
		c, p := withRawPeer(t, new(fakeScope))
		p.send("00 00  08 00")
		closed, cut := accept(t, c), accept(t, c)
		p.send("02 01 61  04 00  0a 01 62")
		p.Close()
		synctest.Wait()
		wantRest(t, closed, "a")
		wantReset(t, cut)
	})
	bubble(t, "the largest frame takes memory as it arrives", func(t *testing.T) {
		scope := new(fakeScope)
		c, p := withRawPeer(t, scope)
		p.send("00 00  02 808040 78")
		if now, _ := scope.buffered(); now != blockSize {
			t.Errorf("%d bytes are reserved for one", now)
		}
		write(t, p, []byte(strings.Repeat("x", 1<<20-1)))
		p.send("04 00")
		wantRest(t, accept(t, c), strings.Repeat("x", 1<<20))
	})
}

func TestMalformedFrames(t *testing.T) {
	for name, tt := range map[string]struct{ frames, want string }{
		"flag 7":         {"07 00", "unknown flag 7"},
		"1 MiB and 1":    {"02 818040", "1048577 bytes"},
		"length of 2^63": {"02 80808080808080808001", "above the limit"},
		"endless varint": {"ffffffffffffffffffffff", "overflows"},
		"opened twice":   {"00 00", "opened twice"},
		"oversized name": {"08 818040", "above the limit"},
	} {
		bubble(t, name, func(t *testing.T) {
			c, p := withRawPeer(t, new(fakeScope))
			p.send("00 00")
			s := accept(t, c)
			p.send(tt.frames)
			wantReset(t, s)
			if _, err := c.AcceptStream(); !c.IsClosed() || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("closed: %v, error: %v; want %q", c.IsClosed(), err, tt.want)
			}
		})
	}
}

// openFrames returns frames that open the streams first to end-1.
func openFrames(first, end int) (frames []byte) {
	for id := first; id < end; id++ {
		frames = append(binary.AppendUvarint(frames, uint64(id)<<3), 0)
	}
	return frames
}

func TestStreamLimits(t *testing.T) {
	bubble(t, "the peer's", func(t *testing.T) {
		c, p := withRawPeer(t, new(fakeScope))
		write(t, p, openFrames(0, 1025))
		p.expect("8540 00") // stream 1024
		open(t, c)
		p.expect("00 00")
		p.send("06 00  8840 00  8a40 01 61  8c40 00") // a reset makes room for stream 1025
		p.expect("")
		for range 1023 {
			accept(t, c)
		}
		wantRest(t, accept(t, c), "a")
	})
	bubble(t, "ours", func(t *testing.T) {
		c, _ := withRawPeer(t, new(fakeScope))
		var s network.MuxedStream
		for range 1024 {
			s = open(t, c)
		}
		if _, err := c.OpenStream(t.Context()); !errors.Is(err, errTooManyStreams) {
			t.Fatalf("stream 1,025: %v", err)
		}
		s.Close()
		open(t, c)
	})
	bubble(t, "refusals that the peer does not read", func(t *testing.T) {
		c, p := withStalledPeer(t, new(fakeScope))
		if _, err := p.Write(openFrames(0, 30_000)); !errors.Is(err, io.ErrClosedPipe) || !c.IsClosed() {
			t.Errorf("the peer's Write: %v; want it to wait until the connection ends", err)
		}
	})
}

// FuzzReceive compares what the streams deliver with the result of interpret, a simple model of the protocol.
func FuzzReceive(f *testing.F) {
	for _, seed := range []string{
		"00 00  02 02 6869  04 00", "00 01 61  08 00  0a 01 62  06 00  0c 00  0e 00", "01 01 61  03 00  02 01 62",
		"00 00  06 00  00 00  02 01 61  04 00", "00 00  00 00", "07 00", "00 00  02 808040 61", "05 00  01 01 61",
	} {
		f.Add(unhex(seed), uint8(3))
	}
	f.Fuzz(func(t *testing.T, input []byte, chunkSize uint8) {
		if len(input) > 2000 { // shorter inputs cannot reach the limit on streams
			return
		}
		want, valid := interpret(input)
		synctest.Test(t, func(t *testing.T) {
			scope := new(fakeScope)
			c, p := withRawPeer(t, scope)
			ours := open(t, c)
			for rest := input; len(rest) > 0; {
				n, err := p.Write(rest[:min(len(rest), int(chunkSize)+1)])
				if err != nil {
					break
				}
				rest = rest[n:]
			}
			synctest.Wait()
			if c.IsClosed() == valid {
				t.Fatalf("valid input: %v, connection closed: %v", valid, c.IsClosed())
			}
			if !valid {
				return
			}
			for i, w := range want {
				s := ours
				if i > 0 {
					if w.reset && (!w.closed || w.data == "") {
						continue
					}
					s = accept(t, c)
				}
				w.check(t, s)
				s.Close()
			}
			if now, _ := scope.buffered(); now != 0 || len(c.(*conn).streams) != 0 {
				t.Errorf("%d bytes and %d streams are left", now, len(c.(*conn).streams))
			}
		})
	})
}

// An outcome is what the input did to a stream.
type outcome struct {
	data          string
	closed, reset bool
}

func (o *outcome) check(t *testing.T, s network.MuxedStream) {
	switch {
	case o.closed:
		wantRest(t, s, o.data)
	case o.reset:
		wantReset(t, s)
	default:
		s.SetReadDeadline(past)
		var timeout net.Error
		if got, err := io.ReadAll(s); string(got) != o.data || !errors.As(err, &timeout) || !timeout.Timeout() {
			t.Fatalf("read %q, %v; want %q and a timeout", got, err, o.data)
		}
	}
}

// interpret returns the outcomes of our stream 0 and then of the peer's streams.
func interpret(b []byte) (all []*outcome, valid bool) {
	all = []*outcome{{}}
	live := map[uint64]*outcome{1: all[0]} // by id<<3, plus 1 for ours
	for {
		head, n := binary.Uvarint(b)
		if n <= 0 {
			return all, n == 0 && len(b) < binary.MaxVarintLen64
		}
		flag, key := head&7, head&^6
		if flag == 7 {
			return nil, false
		}
		b = b[n:]
		size, n := binary.Uvarint(b)
		if n <= 0 || size > 1<<20 {
			return all, n == 0 && len(b) < binary.MaxVarintLen64
		}
		data := b[n:min(len(b), n+int(size))]
		b = b[n+len(data):]
		o := live[key]
		switch {
		case flag == 1 || flag == 2:
			if o != nil && !o.closed {
				o.data += string(data)
			}
		case len(data) < int(size):
		case flag == 0 && o != nil:
			return nil, false
		case flag == 0:
			live[key] = new(outcome)
			all = append(all, live[key])
		case o == nil:
		case flag <= 4:
			o.closed = true
		default:
			o.reset = true
			if !o.closed || o.data == "" {
				delete(live, key)
			}
		}
	}
}
