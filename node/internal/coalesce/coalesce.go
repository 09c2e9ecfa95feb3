package coalesce

import (
	"context"
	"net"
	"sync"
	"sync/atomic"

	pool "github.com/libp2p/go-buffer-pool"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
)

const (
	oneRecord = 16 << 10  // bytes that every protocol puts into one record
	maxBatch  = 256 << 10 // bytes that are collected at most
)

// Transport is a security transport whose connections coalesce their records.
type Transport struct{ sec.SecureTransport }

// SecureInbound secures an inbound connection.
func (t Transport) SecureInbound(ctx context.Context, insecure net.Conn, p peer.ID) (sec.SecureConn, error) {
	s := &socket{Conn: insecure}
	return s.under(t.SecureTransport.SecureInbound(ctx, s, p))
}

// SecureOutbound secures an outbound connection.
func (t Transport) SecureOutbound(ctx context.Context, insecure net.Conn, p peer.ID) (sec.SecureConn, error) {
	s := &socket{Conn: insecure}
	return s.under(t.SecureTransport.SecureOutbound(ctx, s, p))
}

// conn is the connection above the security protocol.
type conn struct {
	sec.SecureConn
	socket  *socket
	writing sync.Mutex
	batches atomic.Int32 // being written
}

func (c *conn) Write(b []byte) (int, error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	if len(b) <= oneRecord {
		return c.SecureConn.Write(b)
	}
	c.batches.Add(1)
	defer c.batches.Add(-1)
	c.socket.collect(min(len(b)+len(b)/16, maxBatch)) // TLS begins with records of 1,200 bytes, and adds 22 to each
	n, err := c.SecureConn.Write(b)
	if failed := c.socket.release(); failed != nil {
		return 0, failed
	}
	return n, err
}

// Close ends a Write that is blocked. TLS would wait behind it for 5 s, to say goodbye.
func (c *conn) Close() error {
	if c.batches.Load() > 0 {
		err := c.socket.Close()
		_ = c.SecureConn.Close()
		return err
	}
	return c.SecureConn.Close()
}

// socket is the connection below the security protocol, which may also write to it while it reads.
type socket struct {
	net.Conn

	mu    sync.Mutex
	batch []byte // nil: records are written at once
	err   error  // of a batch: the protocol took its records for sent, so none may follow
}

func (s *socket) under(secured sec.SecureConn, err error) (sec.SecureConn, error) {
	if err != nil {
		return nil, err
	}
	return &conn{SecureConn: secured, socket: s}, nil
}

func (s *socket) Write(record []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(record) > cap(s.batch)-len(s.batch) {
		s.flush()
	}
	switch {
	case s.err != nil:
		return 0, s.err
	case len(record) > cap(s.batch):
		return s.Conn.Write(record)
	}
	s.batch = append(s.batch, record...)
	return len(record), nil
}

// collect begins a batch with room for size bytes, and release sends it.
func (s *socket) collect(size int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.batch = pool.Get(size)[:0]
}

func (s *socket) release() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.flush()
	pool.Put(s.batch)
	s.batch = nil
	return s.err
}

func (s *socket) flush() {
	if len(s.batch) > 0 && s.err == nil {
		_, s.err = s.Conn.Write(s.batch)
	}
	s.batch = s.batch[:0]
}
