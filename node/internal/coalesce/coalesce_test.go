package coalesce

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/p2p/security/noise"
	libp2ptls "github.com/libp2p/go-libp2p/p2p/security/tls"
)

const frameSize = 64 << 10

var protocols = map[string]func(crypto.PrivKey) (sec.SecureTransport, error){
	"tls":   func(key crypto.PrivKey) (sec.SecureTransport, error) { return libp2ptls.New(libp2ptls.ID, key, nil) },
	"noise": func(key crypto.PrivKey) (sec.SecureTransport, error) { return noise.New(noise.ID, key, nil) },
}

type countingConn struct {
	net.Conn
	writes atomic.Int64
}

func (c *countingConn) Write(b []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(b)
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// eachProtocol runs a test on a connection that coalesces, to a peer that does not.
func eachProtocol(t *testing.T, test func(t *testing.T, ours, theirs net.Conn, raw *countingConn)) {
	for name, construct := range protocols {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				key := func() crypto.PrivKey {
					key, _, err := crypto.GenerateEd25519Key(nil)
					return must(key, err)
				}
				a, b := net.Pipe()
				defer a.Close()
				defer b.Close()
				raw := &countingConn{Conn: a}
				theirKey := key()
				accepted := make(chan sec.SecureConn)
				go func() { accepted <- must(must(construct(theirKey)).SecureInbound(t.Context(), b, "")) }()
				ours := must(Transport{must(construct(key()))}.SecureOutbound(t.Context(), raw, must(peer.IDFromPrivateKey(theirKey))))
				test(t, ours, <-accepted, raw)
			})
		})
	}
}

func TestOneWriteForEachFrame(t *testing.T) {
	eachProtocol(t, func(t *testing.T, ours, theirs net.Conn, raw *countingConn) {
		for _, size := range []int{
			frameSize, frameSize, frameSize, 1, singleRecordBytes, singleRecordBytes + 1, 3 * maxBatchBytes, frameSize,
		} {
			sent, received := make([]byte, size), make(chan []byte)
			_, _ = rand.Read(sent)
			go func() { received <- must(io.ReadAll(io.LimitReader(theirs, int64(size)))) }()
			before := raw.writes.Load()
			if n, err := ours.Write(sent); n != size || err != nil || !bytes.Equal(<-received, sent) {
				t.Fatalf("wrote %d of %d bytes, %v, or others arrived", n, size, err)
			}
			if writes, most := raw.writes.Load()-before, int64(1+size/maxBatchBytes); writes > most {
				t.Errorf("%d writes for %d bytes, want at most %d", writes, size, most)
			}
		}
	})
}

// The encrypted records of a failed write are lost, so no later record may be sent.
func TestFailedWrite(t *testing.T) {
	eachProtocol(t, func(t *testing.T, ours, theirs net.Conn, _ *countingConn) {
		_ = ours.SetWriteDeadline(time.Now().Add(time.Second))
		var timeout net.Error
		if _, err := ours.Write(make([]byte, frameSize)); !errors.As(err, &timeout) || !timeout.Timeout() {
			t.Fatalf("write to a peer that does not read: %v", err)
		}
		_ = ours.SetWriteDeadline(time.Time{})
		go func() { _, _ = io.Copy(io.Discard, theirs) }()
		if _, err := ours.Write([]byte("x")); err == nil {
			t.Error("a write succeeded after a failed one")
		}
	})
}

func TestCloseEndsWrite(t *testing.T) {
	eachProtocol(t, func(t *testing.T, ours, _ net.Conn, _ *countingConn) {
		failed := make(chan error)
		go func() {
			_, err := ours.Write(make([]byte, frameSize))
			failed <- err
		}()
		synctest.Wait()
		_ = ours.Close()
		if err := <-failed; !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("the blocked write returned %v", err)
		}
	})
}
