package peerio

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/internal/p2p/slowlink"
)

const (
	topic   = "/waku/2/rs/0/0"
	maxWait = 10 * time.Second
)

// testQueue is a queue that counts how many messages reach each Step.
type testQueue struct {
	*queue
	steps [Left + 1]atomic.Int64
}

func newTestQueue() *testQueue {
	q := new(testQueue)
	q.queue = newQueue(&Options{
		WriteLimit: 1 << 20, QueueMessages: 10_000, QueueBytes: 100 << 20, MaxWait: maxWait, MaxIHaveLag: 2 * time.Second,
		Logger: slog.New(slog.DiscardHandler),
		Count:  func(_ peer.ID, _ *pb.Message, s Step) { q.steps[s].Add(1) },
		Greeting: func(peer.ID, GreetingParams) *pb.RPC {
			return &pb.RPC{Subscriptions: []*pb.RPC_SubOpts{{Topicid: new("greeting")}}}
		},
	}, "peer")
	return q
}

func (q *testQueue) expect(t *testing.T, want map[Step]int64) {
	t.Helper()
	for s := range q.steps {
		if got := q.steps[s].Load(); got != want[Step(s)] {
			t.Errorf("%d copies at step %d, want %d", got, s, want[Step(s)])
		}
	}
}

// send queues one message for each number in [from, to).
func (q *testQueue) send(from, to, size int) {
	for i := from; i < to; i++ {
		q.push(&pb.RPC{Publish: []*pb.Message{newMessage(i, size)}})
	}
}

func newMessage(i, size int) *pb.Message {
	m := &pb.Message{Topic: new(topic), Data: make([]byte, size)}
	binary.BigEndian.PutUint64(m.Data, uint64(i))
	return m
}

func numberOf(rpc *pb.RPC) int { return int(binary.BigEndian.Uint64(rpc.GetPublish()[0].GetData())) }

func ihave() *pb.RPC {
	return &pb.RPC{Control: &pb.ControlMessage{Ihave: []*pb.ControlIHave{{MessageIDs: []string{"id"}}}}}
}

func graft() *pb.RPC {
	return &pb.RPC{Control: &pb.ControlMessage{Graft: []*pb.ControlGraft{{TopicID: new(topic)}}}}
}

// reader is the peer's end of a pipe.
type reader struct {
	net.Conn
	t  *testing.T
	in *bufio.Reader
}

// startWriter drains the queue into the near end of a pipe in the background, and returns a reader for the far end.
func (q *testQueue) startWriter(t *testing.T, near, far net.Conn) reader {
	t.Cleanup(func() { _ = near.Close() })
	go func() { _ = q.writeTo(t.Context(), near) }()
	return reader{far, t, bufio.NewReaderSize(far, 16)}
}

// onPipe calls startWriter with an unbuffered pipe.
func (q *testQueue) onPipe(t *testing.T) reader {
	near, far := net.Pipe()
	return q.startWriter(t, near, far)
}

func (r reader) next() *pb.RPC {
	r.t.Helper()
	rpc := new(pb.RPC)
	if err := protodelim.UnmarshalFrom(r.in, rpc); err != nil {
		r.t.Fatal(err)
	}
	return rpc
}

func TestControlOvertakesQueuedMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newTestQueue()
		peer := q.onPipe(t)
		q.send(0, 3, 20_000)
		synctest.Wait()
		q.push(graft())
		q.greet(GreetingParams{Since: time.Now()})
		var got []string
		for range 5 {
			kind, _, _ := strings.Cut(entriesOf(peer.next())[0], " ")
			got = append(got, kind)
		}
		if want := []string{"publish", "subscribe", "graft", "publish", "publish"}; !slices.Equal(got, want) {
			t.Errorf("written %v, want %v", got, want)
		}
	})
}

// After a stall, the peer gets fresh messages and a queued GRAFT, but neither expired messages nor a stale IHAVE.
func TestExpiredEntriesAreDroppedAfterStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newTestQueue()
		peer := q.onPipe(t)
		q.send(0, 5, 20_000)
		synctest.Wait()
		q.push(ihave())
		q.push(graft())
		time.Sleep(maxWait)
		q.send(5, 6, 20_000)
		time.Sleep(time.Millisecond)
		if b := q.backlog(nil); b.Drops != 4 || b.Wait != maxWait || b.Stalled != maxWait+time.Millisecond {
			t.Errorf("backlog %+v", b)
		}
		if begun, control, fresh := peer.next(), peer.next(), peer.next(); numberOf(begun) != 0 || !proto.Equal(control, graft()) || numberOf(fresh) != 5 {
			t.Errorf("written: message %d, %v, message %d", numberOf(begun), control, numberOf(fresh))
		}
		q.push(ihave())
		if rpc := peer.next(); !proto.Equal(rpc, ihave()) {
			t.Errorf("a link that has caught up writes %v, want the announcement", rpc)
		}
		q.expect(t, map[Step]int64{Queued: 6, Written: 2, Lost: 4})
	})
}

// A link that is offered twice its capacity shortens its queue, reports no room and drops IHAVEs. Once it has caught
// up, it again absorbs a burst that takes nearly MaxWait to write.
func TestOverload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const writeTime = 100 * time.Millisecond // per message
		q := newTestQueue()
		peer := q.onPipe(t)
		var queued []time.Time
		var waited time.Duration
		for range 5 * maxWait / writeTime {
			q.push(ihave())
			q.send(len(queued), len(queued)+2, 20_000)
			queued = append(queued, time.Now(), time.Now())
			rpc := peer.next()
			for ; len(rpc.GetPublish()) == 0; rpc = peer.next() {
				if time.Since(queued[0]) > maxWait {
					t.Fatal("a link that is behind announces messages")
				}
			}
			waited = time.Since(queued[numberOf(rpc)])
			time.Sleep(writeTime)
		}
		if waited > maxWait/5+2*writeTime || q.backlog(nil).HasRoom(Load{}, true) {
			t.Errorf("the last message has waited for %v: %+v", waited, q.backlog(nil))
		}
		go func() {
			for protodelim.UnmarshalFrom(peer.in, new(pb.RPC)) == nil {
				time.Sleep(writeTime)
			}
		}()
		time.Sleep(maxWait)
		before := q.backlog(nil)
		q.send(0, int(maxWait/writeTime)-1, 20_000)
		time.Sleep(2 * maxWait)
		if after := q.backlog(nil); !before.HasRoom(Load{}, false) || after.Drops != before.Drops {
			t.Errorf("after the overload %+v, and after a burst %+v", before, after)
		}
	})
}

func TestQueueIsBounded(t *testing.T) {
	for name, o := range map[string]Load{"messages": {3, 1 << 20}, "bytes": {100, 3500}} {
		t.Run(name, func(t *testing.T) {
			q := newTestQueue()
			q.opts.QueueMessages, q.opts.QueueBytes = o.Messages, o.Bytes
			again := &pb.RPC{Publish: []*pb.Message{newMessage(0, 1000)}}
			q.push(again)
			q.push(again)
			q.send(1, 5, 1000)
			q.close(false)
			q.send(5, 6, 1000)
			q.expect(t, map[Step]int64{Queued: 3, Refused: 2, Left: 3})
		})
	}
	q := newTestQueue()
	want := &pb.RPC{Control: &pb.ControlMessage{Iwant: []*pb.ControlIWant{{MessageIDs: []string{strings.Repeat("x", 200_000)}}}}}
	for pushed := 0; q.push(want); pushed += 200_000 {
		if pushed > maxQueuedControlBytes {
			t.Fatal("control waits without a bound")
		}
	}
}

// After a failed write, a message is retried on the next stream, after the greeting. A second failure drops it.
func TestWriteFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newTestQueue()
		fail := func(r reader) {
			synctest.Wait()
			_ = r.Close()
			synctest.Wait()
		}
		q.send(0, 3, 20_000)
		fail(q.onPipe(t))
		q.greet(GreetingParams{Since: time.Now()})
		second := q.onPipe(t)
		if greeting, again := second.next(), second.next(); len(greeting.GetSubscriptions()) != 1 || numberOf(again) != 0 {
			t.Errorf("the second stream begins with %v and message %d", greeting, numberOf(again))
		}
		fail(second)
		fail(q.onPipe(t))
		if n := numberOf(q.onPipe(t).next()); n != 2 {
			t.Errorf("message %d follows two failures of message 1", n)
		}
		synctest.Wait()
		q.expect(t, map[Step]int64{Queued: 3, Written: 2, Lost: 1})
	})
}

// A failed write is not retried if its message has waited longer than MaxWait.
func TestExpiredMessageIsNotRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newTestQueue()
		q.send(0, 1, 20_000)
		stalled := q.onPipe(t)
		time.Sleep(maxWait + 1)
		_ = stalled.Close()
		synctest.Wait()
		q.send(1, 2, 20_000)
		if n := numberOf(q.onPipe(t).next()); n != 1 {
			t.Errorf("the second stream begins with message %d", n)
		}
	})
}

// A sender that waits for HasRoom saturates the link and loses nothing, at any bandwidth and message size.
func TestWaitingForRoomSaturatesLinkWithoutLoss(t *testing.T) {
	for _, c := range []struct {
		bits, size int
		wait       time.Duration
	}{
		{300_000, 100, maxWait},
		{300_000, 100_000, maxWait},
		{5_000_000, 1000, maxWait},
		{5_000_000, 150_000, maxWait},
		{300_000, 5000, time.Second},
		{5_000_000, 1000, time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			const span = 40 * time.Second
			q, line := newTestQueue(), slowlink.NewLine(slowlink.Link{Delay: 50 * time.Millisecond, BitsPerSecond: c.bits})
			q.opts.MaxWait = c.wait
			near, far := slowlink.Pipe(line, new(slowlink.Line), nil, nil)
			go func() { _, _ = io.Copy(io.Discard, q.startWriter(t, near, far)) }()
			roomFreed, longest := make(chan struct{}, 1), time.Duration(0)
			for began := time.Now(); time.Since(began) < span; {
				b := q.backlog(roomFreed)
				if longest = max(longest, b.Wait); b.HasRoom(Load{}, false) {
					q.send(0, 1, c.size)
				} else {
					<-roomFreed
				}
			}
			if used := float64(8*line.Bytes()) / span.Seconds() / float64(c.bits); used < 0.95 || longest > c.wait/2 {
				t.Errorf("%+v: the link is used to %.2f, and a message has waited for %v", c, used, longest)
			}
			_ = far.Close()
		})
	}
}

// slowWriter sleeps for delay in each write, and records the write's size.
type slowWriter struct {
	sizes []int
	delay time.Duration
}

func (s *slowWriter) Write(b []byte) (int, error) {
	time.Sleep(s.delay)
	s.sizes = append(s.sizes, len(b))
	return len(b), nil
}

func (q *testQueue) writeSizes(delay time.Duration) []int {
	s := &slowWriter{delay: delay}
	q.finish()
	_ = q.writeTo(context.Background(), s)
	return s.sizes
}

func TestWriteSizes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		small, large, slow := newTestQueue(), newTestQueue(), newTestQueue()
		small.push(graft())
		if small.send(0, 100, 100); len(small.writeSizes(0)) != 1 {
			t.Error("control and small messages that wait together do not share a write")
		}
		if large.send(0, 3, 100_000); len(large.writeSizes(0)) != 3 {
			t.Error("a fast link does not write each large message at once")
		}
		slow.send(0, 3, 100_000)
		if sizes := slow.writeSizes(maxWait/10 + 1); sizes[0] < 100_000 || slices.Max(sizes[1:]) != 4<<10 {
			t.Errorf("a link that falls behind writes %v", sizes)
		}
	})
}
