package peerio

import (
	"context"
	"io"
	"slices"
	"time"

	pool "github.com/libp2p/go-buffer-pool"

	"github.com/msgpath/msgpath/internal/lifecycle"
)

// batchBytes is up to where small RPCs share a write: what fits into one TLS record.
const batchBytes = 15 << 10

// go-waku puts the messages that it reads into a queue of 32, and drops the rest. So with Options.Paced the
// answer to an IWANT goes out in parts, with time for that queue in between.
const (
	pacedMessages = 16
	pacedPause    = 2 * time.Millisecond
)

// What is written cannot be dropped or overtaken any more, and yamux buffers 64 writes of any size: up to 4 MiB,
// or half a minute at 1 Mbit/s. So a link that has been a tenth of MaxWait behind writes pieces of which 64 take
// about that long.
const (
	narrowTime     = 10 * time.Minute // for so long afterwards, because a stream's window never shrinks
	bufferWrites   = 64
	leastPieceRate = 256 << 10 // bytes a second; slower links get the pieces of this rate
)

// A batch is what the writer takes from its queue at once.
type batch struct {
	greeting Occasion // as in queue
	rpcs     []byte   // control
	paced    bool
	piece    int // most bytes of one write
}

// writeTo writes the queue to a stream. It returns nil when the queue is finished, and else an error when a write
// fails or ctx ends. The messages of a write that fails are written to the next stream.
func (q *queue) writeTo(ctx context.Context, w io.Writer) error {
	defer context.AfterFunc(ctx, func() { notify(q.ready) })() // cheaper than a select for each write
	for ctx.Err() == nil {
		b, found, finished := q.take()
		switch {
		case found:
			err := q.write(ctx, w, b)
			if q.land(b, err == nil); err != nil {
				return err
			}
		case finished:
			return nil
		default:
			<-q.ready
		}
	}
	return ctx.Err()
}

// take returns the next batch: the greeting, or else control and then messages.
func (q *queue) take() (b batch, found, finished bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	if q.expire(now); q.messages.Len() == 0 {
		q.overloadedSince = time.Time{}
	}
	buffered := q.opts.MaxWait / 10
	if q.wait(now) > buffered {
		q.narrow = now.Add(narrowTime)
	}
	if b.piece = q.opts.QueueBytes; now.Before(q.narrow) {
		q.rate.age(now)
		b.piece = int(max(q.rate.bytes, leastPieceRate) * buffered.Seconds() / bufferWrites)
	}
	if q.greeting.isDue() {
		b.greeting, q.greeting, q.writing = q.greeting, Occasion{}, true
		return b, true, false
	}
	b.rpcs = q.takeControl(now)
	q.takeMessages(now, len(b.rpcs))
	b.paced = len(q.flight) > 0 && q.flight[0].paced
	q.writing = len(b.rpcs) > 0 || len(q.flight) > 0
	return b, q.writing, q.finishing
}

func (q *queue) takeControl(now time.Time) (rpcs []byte) {
	for q.control.Len() > 0 && len(rpcs) < batchBytes {
		c := q.control.Pop()
		q.controlBytes -= len(c.rpcs)
		switch {
		case c.haves > 0 && max(now.Sub(c.at), q.behind(now)) > q.opts.Promise:
			if n := q.withheld.DueAfter(c.haves); n > 0 {
				q.opts.Logger.Warn("messages not announced to a peer", "peer", q.peer, "error", errBehind, "announcements", n)
			}
		case rpcs == nil:
			rpcs = c.rpcs
		default:
			rpcs = append(rpcs, c.rpcs...)
		}
	}
	return rpcs
}

// takeMessages fills q.flight, for a batch that has size bytes already. Messages from a stream that has failed
// come first.
func (q *queue) takeMessages(now time.Time, size int) {
	q.flight = slices.DeleteFunc(q.flight, func(e entry) bool {
		late := now.Sub(e.at) > q.opts.MaxWait
		if late {
			q.lose(e.Message, errBehind)
		}
		return late
	})
	if len(q.flight) > 0 || q.control.Len() > 0 {
		return
	}
	q.retrying = false
	for q.messages.Len() > 0 {
		e := q.messages.First()
		if size += messageSize(e); len(q.flight) > 0 && (size > batchBytes || e.paced) {
			return
		}
		q.flight = append(q.flight, q.messages.Pop())
	}
}

// messageSize returns at least the size of a message's RPC, but for its unknown fields.
func messageSize(e entry) int { return len(Data(e.Message)) + len(e.GetTopic()) + ControlFraming }

// write writes a batch. The writer may read q.flight without the lock: nobody else changes it.
func (q *queue) write(ctx context.Context, w io.Writer, b batch) error {
	switch {
	case b.greeting.isDue():
		rpc := q.opts.Greeting(q.peer, b.greeting)
		b.rpcs = encodeControl(rpc.GetSubscriptions(), rpc.GetControl(), q.opts.WriteLimit)
	case len(q.flight) > 0:
		size := len(b.rpcs)
		for _, e := range q.flight {
			size += messageSize(e)
		}
		buffer := pool.Get(size)
		defer pool.Put(buffer)
		b.rpcs = append(buffer[:0], b.rpcs...)
		for _, e := range q.flight {
			b.rpcs = appendMessage(b.rpcs, e.Message, q.labelled.Load())
		}
	}
	if b.paced {
		_ = lifecycle.Sleep(ctx, pacedPause)
	}
	for piece := range slices.Chunk(b.rpcs, b.piece) {
		if _, err := w.Write(piece); err != nil {
			return err
		}
		q.mu.Lock()
		q.moved = time.Now()
		q.rate.add(q.moved, Load{Bytes: len(piece)})
		q.mu.Unlock()
	}
	return nil
}

// land ends a batch.
func (q *queue) land(b batch, written bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	q.writing = false
	switch {
	case len(q.flight) == 0, b.greeting.isDue():
		return
	case written:
		q.rate.add(now, Load{Messages: len(q.flight)})
		q.unread, q.wrote = q.unreadAt(now)+len(q.flight), now
		for _, e := range q.flight {
			q.settle(e.Message, Written)
		}
	case !q.retrying:
		q.retrying = true
		return
	default: // they may be why the peer ends its streams
		for _, e := range q.flight {
			q.lose(e.Message, errFailed)
		}
	}
	clear(q.flight)
	q.flight = q.flight[:0]
	if len(q.waiters) > 0 && q.backlogAt(now).HasRoom(Load{len(q.held), q.bytes}, false) {
		for roomFreed := range q.waiters {
			notify(roomFreed)
		}
		clear(q.waiters)
	}
}

// unreadAt returns how many written messages may still wait in the stream's window.
func (q *queue) unreadAt(now time.Time) int {
	if now.Sub(q.wrote) > DrainTime {
		return 0
	}
	return q.unread
}
