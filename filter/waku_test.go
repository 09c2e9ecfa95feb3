package filter

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"golang.org/x/time/rate"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/internal/testutil/wiretest"
	"github.com/msgpath/msgpath/message"
)

// The tests of this file build and read frames by the field numbers of the specification.

var subscribeRequest = wiretest.Fields{}.Text(1, "id").Varint(2, 1).Text(10, topicA).Text(11, content)

// A foreignClient is a subscribed client that imitates another Waku implementation.
type foreignClient struct {
	host            host.Host
	pushes          chan []byte
	streams, resets atomic.Int32
}

// newForeign subscribes a client with a libp2p agent string. handle serves its push streams.
func newForeign(t *testing.T, s server, agent string, handle func(*foreignClient, network.Stream)) *foreignClient {
	t.Helper()
	h, err := libp2p.New(libp2p.NoListenAddrs, libp2p.UserAgent(agent), libp2p.DisableRelay(), libp2p.DisableMetrics(), p2ptest.Transport(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = h.Close() })
	f := &foreignClient{host: h, pushes: make(chan []byte, 1000)}
	h.SetStreamHandler("/vac/waku/filter-push/2.0.0-beta1", func(st network.Stream) {
		f.streams.Add(1)
		handle(f, st)
	})
	if code := wiretest.Ask(t, h, s.host, "/vac/waku/filter-subscribe/2.0.0-beta1", subscribeRequest).Varint(t, 10); code != 200 {
		t.Fatalf("subscribe: status %d", code)
	}
	return f
}

func (f *foreignClient) read(r *bufio.Reader) bool {
	size, err := binary.ReadUvarint(r)
	if err != nil {
		return false
	}
	push := make([]byte, size)
	if _, err := io.ReadFull(r, push); err != nil {
		return false
	}
	f.pushes <- push
	return true
}

// asJSWaku reads until the stream ends, and never closes it.
func asJSWaku(f *foreignClient, st network.Stream) {
	for r := bufio.NewReader(st); f.read(r); {
	}
}

// asGoWaku returns a handler that reads one push and closes the stream, or resets it if allow returns false.
func asGoWaku(allow func() bool) func(*foreignClient, network.Stream) {
	return func(f *foreignClient, st network.Stream) {
		if !allow() {
			f.resets.Add(1)
			_ = st.Reset()
			return
		}
		f.read(bufio.NewReader(st))
		_ = st.Close()
	}
}

// checkBurst pushes the messages [from, to) at once, and checks that f receives them in order.
func (f *foreignClient) checkBurst(t *testing.T, s server, from, to int) {
	t.Helper()
	for i := from; i < to; i++ {
		s.matchAndPush(t, newMessage(t, topicA, i, 10))
	}
	ctx := p2ptest.Deadline(t)
	for i := from; i < to; i++ {
		select {
		case push := <-f.pushes:
			if want := (wiretest.Fields{}).Bytes(1, newMessage(t, topicA, i, 10).Bytes()).Text(2, topicA); string(push) != string(want) {
				t.Fatalf("push %d: got %q, want %q", i, push, want)
			}
		case <-ctx.Done():
			t.Fatalf("push %d did not come: %+v", i, s.Stats())
		}
	}
}

func TestBurstReachesGoWaku(t *testing.T) {
	for name, tt := range map[string]struct {
		agent string
		opts  Options
	}{
		"by its agent string": {"go-waku", Options{}},
		"by its first stream": {"status-go", Options{Probe: time.Hour}.ForWaku()},
	} {
		t.Run(name, func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				s := newServer(t, tt.opts)
				f := newForeign(t, s, tt.agent, asGoWaku(rate.NewLimiter(15, 20).Allow))
				f.checkBurst(t, s, 0, 30)
				s.awaitStats(t, func(got Stats) bool { return got.Pushed == 30 })
				if tt.agent == "go-waku" && f.resets.Load() > 0 {
					t.Errorf("%d streams came too fast", f.resets.Load())
				}
			})
		})
	}
}

func TestBurstUsesOneStream(t *testing.T) {
	t.Parallel()
	for agent, probe := range map[string]time.Duration{"js-waku": time.Hour, "nwaku-v0.38.1": time.Hour, "unknown": time.Millisecond} {
		s := newServer(t, Options{Probe: probe}.ForWaku())
		f := newForeign(t, s, agent, asJSWaku)
		f.checkBurst(t, s, 0, 500)
		if n := f.streams.Load(); n != 1 {
			t.Errorf("%s: %d streams", agent, n)
		}
	}
}

// Without Options.Probe, the server switches to one stream per push when a client of unknown type closes a stream.
func TestServerLearnsToOpenAStreamPerPush(t *testing.T) {
	t.Parallel()
	s := newServer(t, Options{})
	f := newForeign(t, s, "unknown", asGoWaku(func() bool { return true }))
	f.checkBurst(t, s, 0, 1)
	s.awaitNoPushStreams(t, f.host)
	f.checkBurst(t, s, 1, 50)
}

func TestResetPushIsRetriedThenDropped(t *testing.T) {
	t.Parallel()
	s := newServer(t, Options{})
	var allowed atomic.Bool
	f := newForeign(t, s, "go-waku", asGoWaku(allowed.Load))
	s.matchAndPush(t, newMessage(t, topicA, 0, 10))
	s.awaitStats(t, func(got Stats) bool { return got.Dropped[DropWrite] == 1 })
	if got := s.Stats(); got.Pushed != 0 || f.resets.Load() != 4 {
		t.Errorf("%d resets, %+v", f.resets.Load(), got)
	}
	allowed.Store(true)
	f.checkBurst(t, s, 1, 2)
}

func TestMplexClientIsAssumedToReadAllPushes(t *testing.T) {
	if got := habitOf("/mplex/6.7.0", "go-waku", true); got != readsAll {
		t.Errorf("habit %d", got)
	}
}

func TestQueueBytes(t *testing.T) {
	t.Parallel()
	s := newServer(t, Options{Timeout: time.Hour}.ForWaku())
	opened, unblock := make(chan struct{}, 100), make(chan struct{})
	f := newForeign(t, s, "go-waku", func(f *foreignClient, st network.Stream) {
		opened <- struct{}{}
		<-unblock
		_ = st.Close()
	})
	const size = message.DefaultMaxSize - 100
	s.matchAndPush(t, newMessage(t, topicA, 0, 10))
	<-opened
	for i := range 70 {
		s.matchAndPush(t, newMessage(t, topicA, 1+i, size))
	}
	if got := s.Stats(); got.Waiting != 64 || got.Dropped[DropQueue] != 6 {
		t.Errorf("%+v", got)
	}
	wiretest.Ask(t, f.host, s.host, SubscribeProtocol, wiretest.Fields{}.Text(1, "id").Varint(2, 3)) // UNSUBSCRIBE_ALL
	close(unblock)
	_ = s.Close() // waits until the queue is emptied
	if left := s.liveBacklog.totalBytes.Load(); left != 0 {
		t.Errorf("%d bytes count as waiting for a peer that is gone", left)
	}

	// A pushed message no longer counts towards QueueBytes.
	s = newServer(t, Options{QueueBytes: 1})
	f = newForeign(t, s, "js-waku", asJSWaku)
	for i := range 3 {
		f.checkBurst(t, s, i, i+1)
	}
}

// Field 2 of a request is its type: 0 or absent is a ping, 1 subscribes, 2 unsubscribes, 3 unsubscribes from all.
func TestAnswersOnTheWire(t *testing.T) {
	t.Parallel()
	s, client := newServer(t, Options{RequestRate: 1e-9, RequestBurst: 6}), p2ptest.Host(t)
	id := wiretest.Fields{}.Text(1, "id")
	many := subscribeRequest
	for _, topic := range topics(100) {
		many = many.Text(11, topic)
	}
	for _, tt := range []struct {
		request wiretest.Fields
		id      string
		code    uint64
		desc    string
	}{
		{id, "id", 404, "peer has no subscriptions"},
		{many, "id", 400, "exceeds maximum content topics: 100"},
		{subscribeRequest, "id", 200, "OK"},
		{id.Varint(2, 2).Text(10, topicB).Text(11, content), "id", 404, "peer has no subscriptions"},
		{wiretest.Fields{}.Text(1, ""), "", 400, "request id is empty"},
		{wiretest.Fields{0xff}, "N/A", 400, "malformed"},
		{id.Varint(2, 3), "N/A", 429, "rate limit"},
	} {
		r := wiretest.Ask(t, client, s.host, SubscribeProtocol, tt.request)
		if r.Text(t, 1) != tt.id || r.Varint(t, 10) != tt.code || !strings.Contains(r.Text(t, 11), tt.desc) {
			t.Errorf("id %q, status %d %q; want %q, %d %q", r.Text(t, 1), r.Varint(t, 10), r.Text(t, 11), tt.id, tt.code, tt.desc)
		}
	}
	if got := s.Stats(); got.RateLimited != 1 || got.Requests != 1 || got.Subscribers != 1 {
		t.Errorf("%+v", got)
	}
	if (Options{}).requestLimiter() != nil || (Options{}).ForWaku().requestLimiter() == nil {
		t.Error("want a rate limit by default in a Waku network, and only there")
	}
}

// nwaku's server pushes over one stream and writes empty fields. go-waku's server opens a stream for each push,
// and does not wait for the previous stream to end.
func TestClientOfForeignServers(t *testing.T) {
	t.Parallel()
	l, server := newLight(t), p2ptest.Host(t)
	wiretest.Answer(t, server, SubscribeProtocol, func(r wiretest.Parsed) wiretest.Fields {
		if r.Varints[2] == nil { // a ping
			return wiretest.Fields{}.Text(1, "N/A").Varint(10, 429)
		}
		if r.Varint(t, 2) != 1 || r.Text(t, 10) != topicA || r.Text(t, 11) != content {
			t.Errorf("request %v", r)
		}
		return wiretest.Fields{}.Bytes(1, r.One(t, 1)).Varint(10, 200)
	})
	p2ptest.Connect(t, l.host, server)
	l.subscribe(t, server, topicA, content)
	var st network.Stream
	for i, newStream := range []bool{true, false, false, true, true} {
		if newStream {
			st = wiretest.Open(t, server, l.host, PushProtocol)
		}
		m := wiretest.Fields{}.Text(1, "x").Text(2, content).Varint(3, 0).Sint(10, int64(i)).Text(11, "").Text(21, "").Varint(31, 0)
		wiretest.Send(t, st, wiretest.Fields{}.Bytes(1, m).Text(2, topicA).Frame())
		l.expect(t, message.Wrap(counters.Set{}, message.Format{}, topicA, m))
	}
	err := l.Ping(p2ptest.Deadline(t), server.ID())
	if status, ok := errors.AsType[*StatusError](err); !ok || status.Code != StatusTooManyRequests {
		t.Errorf("ping: %v", err)
	}
}
