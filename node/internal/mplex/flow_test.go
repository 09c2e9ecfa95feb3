package mplex

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
)

// These tests run on synctest's clock, where a sleep takes no time.

var past = time.Unix(1, 0)

func random(n int) []byte {
	b := make([]byte, n)
	rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

// pingDelay sends "ping" on a new stream and returns how long it took to arrive.
func pingDelay(t *testing.T, from, to network.MuxedConn) time.Duration {
	t.Helper()
	start := time.Now()
	s := open(t, from)
	write(t, s, []byte("ping"))
	s.Close()
	wantRest(t, accept(t, to), "ping")
	return time.Since(start)
}

func TestSlowReader(t *testing.T) {
	bubble(t, "delays nobody while its buffer has room", func(t *testing.T) {
		a, b := connPair(t, new(fakeScope))
		data := random(4 << 20)
		s := open(t, a)
		write(t, s, data)
		s.Close()
		slow := accept(t, b)
		if took := pingDelay(t, a, b); took != 0 {
			t.Errorf("another stream waited %v", took)
		}
		time.Sleep(time.Hour)
		wantRest(t, slow, string(data))
	})
	bubble(t, "at 100 kB/s gets a burst of several buffers whole", func(t *testing.T) {
		scope := new(fakeScope)
		a, b := connPair(t, scope)
		data := random(12 << 20)
		s := open(t, a)
		go func() {
			s.Write(data)
			s.Close()
		}()
		slow := accept(t, b)
		for p := make([]byte, 10_000); len(data) > 0; time.Sleep(100 * time.Millisecond) {
			n, err := slow.Read(p)
			if err != nil || !bytes.Equal(p[:n], data[:n]) {
				t.Fatalf("with %d bytes to go: wrong data or %v", len(data), err)
			}
			data = data[n:]
		}
		if now, peak := scope.buffered(); now != 0 || peak < 3<<20 || peak > 4<<20 {
			t.Errorf("%d bytes are buffered, and were at most %d", now, peak)
		}
	})
	for name, readSize := range map[string]int{"that has stopped is reset": 0, "that trickles is reset": 4 << 10} {
		bubble(t, name, func(t *testing.T) {
			scope := new(fakeScope)
			a, b := connPair(t, scope)
			s := open(t, a)
			slow := accept(t, b)
			failed := make(chan error)
			go func() {
				_, err := s.Write(make([]byte, 8<<20))
				failed <- err
			}()
			go func() {
				for err := error(nil); err == nil; _, err = slow.Read(make([]byte, readSize)) {
					time.Sleep(100 * time.Millisecond)
				}
				failed <- nil
			}()
			synctest.Wait()
			if took := pingDelay(t, a, b); took != 2*time.Second {
				t.Errorf("another stream waited %v, want 2s", took)
			}
			wantReset(t, slow)
			wantReset(t, s)
			<-failed
			<-failed
			if now, _ := scope.buffered(); now != 0 {
				t.Errorf("%d bytes are still buffered", now)
			}
		})
	}
}

func TestMemoryLimits(t *testing.T) {
	for name, tt := range map[string]struct {
		scopeLimit, want int
		sizes            []int // the first is the largest, and together they reach the limit
	}{
		"of the connection": {0, 16 << 20, []int{4 << 20, 3 << 20, 3 << 20, 3 << 20, 3 << 20}},
		"of the scope":      {fixedMemory + 96<<10, 96 << 10, []int{64 << 10, 32 << 10}},
	} {
		bubble(t, name+" costs the fullest stream", func(t *testing.T) {
			scope := &fakeScope{limit: tt.scopeLimit}
			a, b := connPair(t, scope)
			var unread []network.MuxedStream
			for _, size := range tt.sizes {
				s := open(t, a)
				write(t, s, make([]byte, size))
				s.Close()
				unread = append(unread, accept(t, b))
			}
			pingDelay(t, a, b)
			wantReset(t, unread[0])
			for i, s := range unread[1:] {
				if n, err := io.Copy(io.Discard, s); int(n) != tt.sizes[i+1] || err != nil {
					t.Errorf("stream %d: %d bytes, %v", i+1, n, err)
				}
			}
			if now, peak := scope.buffered(); now != 0 || peak != tt.want {
				t.Errorf("%d bytes are buffered, and were at most %d; want 0 and %d", now, peak, tt.want)
			}
		})
	}
	bubble(t, "no memory for a stream", func(t *testing.T) {
		c, p := withRawPeer(t, &fakeScope{limit: fixedMemory})
		s := open(t, c)
		p.send("01 01 61")
		p.expect("00 00  06 00")
		if _, err := s.Read(make([]byte, 1)); !errors.Is(err, network.ErrResourceLimitExceeded) {
			t.Errorf("Read: %v", err)
		}
	})
	t.Run("no memory for a connection", func(t *testing.T) {
		a, _ := net.Pipe()
		if _, err := (Transport{}).NewConn(a, true, &fakeScope{limit: 1}); !errors.Is(err, network.ErrResourceLimitExceeded) {
			t.Errorf("NewConn: %v", err)
		}
	})
}

func TestWriting(t *testing.T) {
	bubble(t, "streams take turns", func(t *testing.T) {
		c, p := withStalledPeer(t, new(fakeScope))
		go open(t, c).Write(make([]byte, 1<<20))
		synctest.Wait()
		go open(t, c).Write([]byte("urgent"))
		synctest.Wait()
		go p.readLoop()
		if at := bytes.Index(p.take(), []byte("urgent")); at < 0 || at > 64<<10 {
			t.Errorf("the short write is at byte %d", at)
		}
	})
	bubble(t, "a deadline ends a Write after exactly the bytes that it reports", func(t *testing.T) {
		x, y := net.Pipe()
		s := open(t, multiplex(t, x, new(fakeScope)))
		s.SetWriteDeadline(time.Now().Add(time.Second))
		data := random(1 << 20)
		n, err := s.Write(data)
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("Write: %d, %v", n, err)
		}
		receiver := multiplex(t, y, new(fakeScope))
		s.SetWriteDeadline(time.Time{})
		write(t, s, data[n:])
		s.Close()
		wantRest(t, accept(t, receiver), string(data))
	})
	bubble(t, "a Write that has timed out no longer reads its buffer", func(t *testing.T) {
		c, p := withStalledPeer(t, new(fakeScope))
		p.send("00 00") // the peer opens the stream, so the connection's first write has data
		s := accept(t, c)
		s.SetWriteDeadline(time.Now().Add(time.Second))
		original, reused := []byte("o"), []byte("r") // neither occurs in a header
		buffer := bytes.Repeat(original, 1<<20)
		n, err := s.Write(buffer)
		if n == 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("Write: %d, %v; want a timeout after some bytes", n, err)
		}
		copy(buffer, bytes.Repeat(reused, len(buffer)))
		go p.readLoop()
		sent := p.take()
		if bytes.Count(sent, original) != n || bytes.Contains(sent, reused) {
			t.Errorf("Write reported %d bytes, but sent %d, and %d of the reused buffer", n, bytes.Count(sent, original), bytes.Count(sent, reused))
		}
	})
	bubble(t, "concurrent Writes do not mix", func(t *testing.T) {
		a, b := connPair(t, new(fakeScope))
		s := open(t, a)
		const size = 100_000
		var writers sync.WaitGroup
		for i := range 4 {
			writers.Go(func() { s.Write(bytes.Repeat([]byte{byte(i)}, size)) })
		}
		r := accept(t, b)
		for range 4 {
			got := make([]byte, size)
			if _, err := io.ReadFull(r, got); err != nil || bytes.Count(got, got[:1]) != size {
				t.Fatalf("%d of %d bytes are of one Write: %v", bytes.Count(got, got[:1]), size, err)
			}
		}
		writers.Wait()
	})
	bubble(t, "a peer that reads nothing loses the connection", func(t *testing.T) {
		c, _ := withStalledPeer(t, new(fakeScope))
		start := time.Now()
		_, err := open(t, c).Write(make([]byte, 1<<20))
		if !errors.Is(err, network.ErrReset) || time.Since(start) != 30*time.Second || !c.IsClosed() {
			t.Errorf("Write: %v after %v", err, time.Since(start))
		}
	})
	bubble(t, "Close sends what was written", func(t *testing.T) {
		c, p := withStalledPeer(t, new(fakeScope))
		p.send("00 00")
		s := accept(t, c)
		write(t, s, []byte("bye"))
		s.Close()
		time.AfterFunc(10*time.Millisecond, p.readLoop)
		c.Close()
		p.expect("01 03 627965  03 00")
	})
}

func TestBlockedCallsEnd(t *testing.T) {
	for name, tt := range map[string]struct {
		end  func(network.MuxedConn, network.MuxedStream, *rawPeer)
		want error
	}{
		"Close":            {func(_ network.MuxedConn, s network.MuxedStream, _ *rawPeer) { s.Close() }, nil},
		"Reset":            {func(_ network.MuxedConn, s network.MuxedStream, _ *rawPeer) { s.Reset() }, network.ErrReset},
		"SetDeadline":      {func(_ network.MuxedConn, s network.MuxedStream, _ *rawPeer) { s.SetDeadline(past) }, os.ErrDeadlineExceeded},
		"connection Close": {func(c network.MuxedConn, _ network.MuxedStream, _ *rawPeer) { c.Close() }, network.ErrReset},
		"the peer's reset": {func(_ network.MuxedConn, _ network.MuxedStream, p *rawPeer) { p.send("05 00") }, network.ErrReset},
		"the peer's exit":  {func(_ network.MuxedConn, _ network.MuxedStream, p *rawPeer) { p.Close() }, network.ErrReset},
	} {
		bubble(t, name, func(t *testing.T) {
			c, p := withStalledPeer(t, new(fakeScope))
			s := open(t, c)
			calls := []func([]byte) (int, error){s.Read, s.Write, s.Write}
			errs := make(chan error, len(calls))
			for _, call := range calls {
				go func() {
					_, err := call(make([]byte, 1<<17))
					errs <- err
				}()
			}
			synctest.Wait()
			start := time.Now()
			tt.end(c, s, p)
			for range calls {
				if err := <-errs; err == nil || errors.Is(err, io.EOF) || tt.want != nil && !errors.Is(err, tt.want) {
					t.Errorf("got %v, want %v", err, tt.want)
				}
			}
			if took := time.Since(start); took > flushTimeout {
				t.Errorf("they ended after %v", took)
			}
		})
	}
}
