package relay

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multistream"
)

// A link is the stream on which gossipsub writes to a peer. It lasts as long as the peer is
// connected, and replaces the real stream when that fails or the peer moves to another
// connection. gossipsub itself would go on writing to a dead connection, and on noticing it
// would forget the subscriptions that came over the live one.
//
// gossipsub calls Write once for each RPC, and keeps one goroutine in Read to learn of the end.
type link struct {
	network.Stream // the first one, for the peer and the protocol
	relay          *Relay
	peer           peer.ID
	ctx            context.Context // ends with the link
	end            context.CancelFunc

	writing   sync.Mutex  // held while an RPC is written
	discarded atomic.Bool // the last Write has not written its RPC
	late      atomic.Bool // RPCs wait for longer than promiseTime in the peer's queue
	greeting  atomic.Bool // a goroutine is about to greet the peer

	mu       sync.Mutex
	changed  sync.Cond
	current  network.Stream     // nil while it is replaced
	conn     network.Conn       // of current, or of its replacement
	giveUp   context.CancelFunc // ends the opening of a replacement
	heard    bool               // the peer has opened a stream to this node before
	shedding bool               // queued RPCs are discarded
	finished bool               // this node has ended the stream

	gathered map[*topic]period // what writeGathered announces
}

func newLink(r *Relay, first network.Stream, heard bool) *link {
	l := &link{Stream: first, relay: r, peer: first.Conn().RemotePeer(), current: first, conn: first.Conn(), giveUp: func() {}, heard: heard}
	l.changed.L = &l.mu
	l.ctx, l.end = context.WithCancel(r.ctx)
	context.AfterFunc(l.ctx, func() { l.change(l.abandon) })
	return l
}

// change calls f under l.mu, and wakes those who wait for a change.
func (l *link) change(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
	l.changed.Broadcast()
}

// abandon resets the current stream, so that Read replaces it. The caller holds l.mu.
func (l *link) abandon() {
	if s := l.current; s != nil {
		l.current = nil
		go func() { _ = s.Reset() }() // blocks on a connection that takes no more bytes
	}
}

func (l *link) fail(s network.Stream) {
	l.change(func() {
		if l.current == s {
			l.abandon()
		}
	})
}

// Write writes one RPC, once more if the stream fails meanwhile, or discards it.
func (l *link) Write(rpc []byte) (int, error) {
	l.discarded.Store(true)
	for range 2 {
		s := l.writable()
		if s == nil {
			break
		}
		l.writing.Lock()
		err := l.put(s, rpc)
		l.writing.Unlock()
		if err == nil {
			l.discarded.Store(false)
			break
		}
		l.fail(s)
	}
	if l.discarded.Load() && l.ctx.Err() != nil {
		return 0, network.ErrReset
	}
	return len(rpc), nil
}

// put writes length-prefixed RPCs to s, within the network's rules.
func (l *link) put(s network.Stream, rpcs []byte) error {
	limit, late := l.relay.outbound.writeLimit, l.late.Load()
	if limit == 0 || len(rpcs) <= min(limit, maxControl) && !late && !isBatch(rpcs) {
		_, err := s.Write(rpcs)
		return err
	}
	d := divider{limit: limit, noHaves: late}
	d.divide(rpcs)
	if d.withheld > 0 {
		l.relay.outbound.warnWithheld(l.peer, d.withheld)
	}
	for i, rpc := range d.out {
		if i > 0 {
			_ = pause(l.ctx, batchPause, nil)
		}
		frame := net.Buffers{binary.AppendUvarint(nil, uint64(len(rpc))), rpc}
		if _, err := frame.WriteTo(s); err != nil {
			return err
		}
	}
	return nil
}

// writable waits for a stream. It returns nil if the next RPC is to be discarded.
func (l *link) writable() network.Stream {
	l.mu.Lock()
	defer l.mu.Unlock()
	for !l.shedding && !l.finished && !l.relay.outbound.muted.Load() && l.ctx.Err() == nil {
		if l.current != nil {
			return l.current
		}
		l.changed.Wait()
	}
	return nil
}

// Read replaces each stream that ends, and returns when the peer cannot be reached any more.
func (l *link) Read(b []byte) (int, error) {
	defer l.end()
	s, failures := l.Stream, 0
	for {
		if s != nil {
			began := time.Now()
			_, _ = s.Read(b) // a peer sends nothing on this stream
			l.fail(s)
			if time.Since(began) > lastReopenPause {
				failures = 0
			}
		}
		if l.relay.streams.connTo(l.peer) == nil {
			return 0, io.EOF
		}
		var err error
		if s, err = l.reopen(failures); errors.Is(err, io.EOF) {
			return 0, err
		}
		failures++
	}
}

const lastReopenPause = 2 * time.Second

// reopenPause returns the pause before a stream is opened, after so many have failed in a row.
func reopenPause(failures int) time.Duration {
	return min(time.Duration(failures*failures)*20*time.Millisecond, lastReopenPause)
}

// reopen makes a new stream the current one. Its error is io.EOF if no other attempt is to follow.
func (l *link) reopen(failures int) (network.Stream, error) {
	_ = pause(l.ctx, reopenPause(failures), nil)
	l.mu.Lock()
	for l.shedding && l.ctx.Err() == nil { // the greeting makes up for the control messages that are discarded
		l.changed.Wait()
	}
	conn := l.relay.streams.connTo(l.peer)
	if conn == nil || l.finished || l.ctx.Err() != nil {
		l.mu.Unlock()
		return nil, io.EOF
	}
	ctx, giveUp := context.WithCancel(l.ctx)
	defer giveUp()
	l.conn, l.giveUp = conn, giveUp
	l.mu.Unlock()

	s, err := l.open(ctx, conn)
	if unsupported(err) {
		return nil, io.EOF
	}
	if err != nil {
		return nil, err
	}
	l.change(func() {
		if l.current = s; ctx.Err() != nil {
			l.abandon()
		}
	})
	return s, nil
}

// open opens a stream and greets the peer. It has no time limit: a peer that is suspended
// answers when it wakes up, and the host closes a connection that is dead.
func (l *link) open(ctx context.Context, conn network.Conn) (network.Stream, error) {
	s, err := conn.NewStream(ctx)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
	if err = s.SetProtocol(l.Protocol()); err == nil {
		err = multistream.SelectProtoOrFail(l.Protocol(), s)
	}
	if err == nil {
		err = l.put(s, l.relay.greeting(l.peer, conn.Stat().Opened))
	}
	if err != nil {
		_ = s.Reset()
		return nil, err
	}
	return s, nil
}

// follow reacts to a new stream from the peer, which replaces previous unless that is nil. A
// peer that sends on a newer connection, or has left the link's, has restarted or knows that
// the link's connection is dead. A peer that only replaces its stream may have forgotten our topics.
func (l *link) follow(previous, next *inbound) {
	l.change(func() {
		to := next.Conn()
		switch {
		case to != l.conn && (to.Stat().Opened.After(l.conn.Stat().Opened) || previous != nil && previous.Conn() == l.conn):
			l.giveUp()
			l.abandon()
		case l.heard && l.current != nil && !l.greeting.Swap(true):
			go l.greet(l.current)
		}
		l.heard = true
	})
}

func (l *link) greet(s network.Stream) {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.greeting.Store(false)
	if err := l.put(s, l.relay.greeting(l.peer, time.Now())); err != nil {
		l.fail(s)
	}
}

// setShedding begins or ends the discarding of queued RPCs. The stream is replaced, because
// the RPC that is being written cannot be taken back.
func (l *link) setShedding(on bool) {
	l.change(func() {
		if l.shedding = on; on {
			l.giveUp()
			l.abandon()
		}
	})
}

// finish ends the stream behind the RPC that is being written. The link ends when the peer
// has read the stream to its end.
func (l *link) finish() {
	var s network.Stream
	l.change(func() { s, l.finished = l.current, true })
	l.writing.Lock()
	defer l.writing.Unlock()
	if s == nil || s.CloseWrite() != nil {
		l.end()
	}
}

// SetWriteDeadline does nothing. A slow peer makes room only when it has read half of the
// stream's window, which can take minutes. Its queue has a bound, and the host closes a
// connection that is dead.
func (l *link) SetWriteDeadline(time.Time) error { return nil }

func (l *link) Reset() error { l.end(); return nil }
func (l *link) Close() error { l.end(); return nil }
