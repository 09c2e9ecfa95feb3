package node

import (
	"context"
	"encoding/binary"
	"log/slog"
	"math"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

const (
	testWindow = 20 * time.Second

	logWrong     = "clock is wrong, the archive refuses all messages"
	logUndecided = "archive refuses all messages for their timestamps; check the clocks of this node and the publishers"
	logRecovered = "clock no longer keeps the node from being ready"
)

// aheadBy returns message i with a timestamp that is ahead of now.
func aheadBy(i int, ahead time.Duration) *pb.WakuMessage {
	m := numbered(i)
	m.Timestamp = proto.Int64(time.Now().Add(ahead).UnixNano())
	return m
}

func TestSkewOf(t *testing.T) {
	const m = time.Minute
	for name, c := range map[string]struct {
		ahead []time.Duration
		want  time.Duration // 0: the clock is not wrong
	}{
		"no answer":            {nil, 0},
		"one peer":             {[]time.Duration{m}, 0},
		"one of two":           {[]time.Duration{m, 0}, 0},
		"two":                  {[]time.Duration{m, m}, m},
		"two, behind":          {[]time.Duration{-m, -m}, -m},
		"two that disagree":    {[]time.Duration{m, -m}, 0},
		"half":                 {[]time.Duration{m, m, 0, 0}, 0},
		"most":                 {[]time.Duration{m, -m, m}, m},
		"at the window's edge": {[]time.Duration{testWindow, testWindow}, 0},
		"an outlier":           {[]time.Duration{math.MaxInt64, m, 2 * m}, 2 * m},
	} {
		if s := skewOf(c.ahead, testWindow); s.wrong() != (c.want != 0) || s.wrong() && s.ahead != c.want {
			t.Errorf("%s: %+v, want ahead by %v", name, s, c.want)
		}
	}
}

// watched is a running clockWatch whose three peers all say that its clock is ahead.
type watched struct {
	*clockWatch
	ahead, asked atomic.Int64
}

func watch(t *testing.T) *watched {
	w := &watched{clockWatch: newClockWatch(testWindow, slog.New(slog.DiscardHandler))}
	w.ahead.Store(int64(time.Minute))
	go w.run(t.Context(), func(context.Context) []time.Duration {
		w.asked.Add(1)
		time.Sleep(time.Second / 2)
		d := time.Duration(w.ahead.Load())
		return []time.Duration{d, d, d}
	})
	return w
}

// see shows the watch a message that has just arrived. from is "" for the node's own.
func (w *watched) see(t *testing.T, m *pb.WakuMessage, from string) {
	t.Helper()
	env, err := message.Seal(counters.Set{}, message.Format{}, shard0, m, counters.Site{})
	if err != nil {
		t.Fatal(err)
	}
	env.SetArrival(message.Arrival{At: time.Now().UnixNano(), From: from})
	w.observe(env)
}

// refuse shows the watch a message that is a minute old in each of so many seconds.
func (w *watched) refuse(t *testing.T, seconds int) {
	t.Helper()
	for i := range seconds {
		w.see(t, aheadBy(i, -time.Minute), "peer")
		time.Sleep(time.Second)
	}
	synctest.Wait()
}

func TestClockWatch(t *testing.T) {
	ephemeral := func(m *pb.WakuMessage) *pb.WakuMessage { m.Ephemeral = proto.Bool(true); return m }
	for name, c := range map[string]struct {
		then  func(*testing.T, *watched)
		ready bool
	}{
		"refusals go on":           {func(t *testing.T, w *watched) { w.refuse(t, 300) }, false},
		"a message in time":        {func(t *testing.T, w *watched) { w.see(t, aheadBy(0, 0), "peer") }, true},
		"its own message":          {func(t *testing.T, w *watched) { w.see(t, aheadBy(0, 0), "") }, false},
		"an ephemeral message":     {func(t *testing.T, w *watched) { w.see(t, ephemeral(aheadBy(0, 0)), "peer") }, false},
		"the clock is set":         {func(_ *testing.T, w *watched) { w.ahead.Store(0); time.Sleep(7 * time.Second) }, true},
		"no traffic for a while":   {func(*testing.T, *watched) { time.Sleep(50 * time.Second) }, false},
		"no traffic for over 60 s": {func(*testing.T, *watched) { time.Sleep(61 * time.Second) }, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := watch(t)
				w.refuse(t, 9)
				if err := w.ready(); err != nil {
					t.Errorf("after 9 s: %v", err)
				}
				w.refuse(t, 2)
				if err := w.ready(); err == nil || !strings.Contains(err.Error(), "1m0s ahead of 3 of 3 peers") {
					t.Errorf("after 11 s: got error %v, want the offset", err)
				}
				c.then(t, w)
				if err := w.ready(); (err == nil) != c.ready {
					t.Errorf("got error %v, want ready: %v", err, c.ready)
				}
				defer time.Sleep(time.Second) // for an open question
			})
		})
	}
}

func TestClockWatchAsksOnlyIfAllIsRefused(t *testing.T) {
	for name, each := range map[string]func(*testing.T, *watched){
		"some in time": func(t *testing.T, w *watched) { w.refuse(t, 8); w.see(t, aheadBy(0, 0), "peer") },
		"own":          func(t *testing.T, w *watched) { w.see(t, aheadBy(0, -time.Minute), "") },
		"no timestamp": func(t *testing.T, w *watched) { w.see(t, &pb.WakuMessage{ContentTopic: "/a"}, "peer") },
		"ephemeral": func(t *testing.T, w *watched) {
			w.see(t, &pb.WakuMessage{ContentTopic: "/a", Timestamp: proto.Int64(1), Ephemeral: proto.Bool(true)}, "peer")
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := watch(t)
			for range 30 {
				each(t, w)
				time.Sleep(time.Second)
			}
			if w.asked.Load() != 0 || w.ready() != nil {
				t.Errorf("%s: asked %d times, error %v", name, w.asked.Load(), w.ready())
			}
		})
	}
}

// Peers are told the time of the node's own messages for as long as it publishes.
func TestPeerTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := watch(t)
		w.see(t, aheadBy(0, -time.Hour), "")
		for _, want := range []time.Duration{-time.Hour, 0} {
			if got := time.Until(w.peerTime()); got != want {
				t.Errorf("ahead by %v, want %v", got, want)
			}
			time.Sleep(time.Minute)
		}
	})
}

// Node 0 has an archive, and refuses all that the publishers send. It is not ready only if its
// neighbours outvote its clock. All nodes run on the system's clock, so a wrong clock of node 0 is
// played by all others.
func TestClockInNetworks(t *testing.T) {
	type links [][2]int
	star, diamond := links{{1, 0}, {2, 0}, {3, 0}}, links{{1, 0}, {2, 0}, {3, 1}, {3, 2}}
	mesh := links{{1, 0}, {2, 0}, {3, 0}, {1, 2}, {1, 3}, {2, 3}}
	wide := links{{1, 0}, {2, 0}, {3, 0}, {4, 1}, {4, 2}, {4, 3}}
	for name, c := range map[string]struct {
		links      links
		publishers []int
		ahead      time.Duration // of their timestamps
		clocks     bool          // of all nodes but 0 are ahead as much
		mute       bool          // they do not speak clockProtocol
		want       string        // in the answer of /readyz; "": ready
	}{
		"star, all publish":               {links: star, publishers: []int{1, 2, 3}, ahead: -time.Minute, want: "s ahead of"},
		"mesh, all publish":               {links: mesh, publishers: []int{1, 2, 3}, ahead: time.Minute, want: "s behind"},
		"mesh, wrong node":                {links: mesh, publishers: []int{3}, ahead: -time.Minute, clocks: true, want: "s ahead of"},
		"diamond, wrong node":             {links: diamond, publishers: []int{3}, ahead: time.Minute, clocks: true, want: "s behind"},
		"mesh, wrong publisher":           {links: mesh, publishers: []int{3}, ahead: -time.Minute},
		"diamond, wrong publisher":        {links: diamond, publishers: []int{3}, ahead: -time.Minute},
		"wide diamond, wrong publisher":   {links: wide, publishers: []int{4}, ahead: time.Minute},
		"a single peer":                   {links: links{{1, 0}}, publishers: []int{1}, ahead: -time.Minute, clocks: true},
		"peers that do not tell the time": {links: star, publishers: []int{1, 2, 3}, ahead: -time.Minute, mute: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx := p2ptest.Deadline(t)
			log := make(p2ptest.Log, 10_000)
			nodes := map[int]*running{}
			for _, link := range c.links {
				for _, i := range link {
					if nodes[i] != nil {
						continue
					}
					o := options(shard0)
					if i == 0 {
						o.Archive, o.ArchiveWindow, o.Logger = "memory", testWindow, slog.New(log)
					}
					n, err := New(o)
					if err != nil {
						t.Fatal(err)
					}
					n.clock.times.patience, n.clock.times.repeat = 0, 50*time.Millisecond
					if i != 0 && c.clocks && !slices.Contains(c.publishers, i) { // these tell the time of their messages
						n.clock.now = func() time.Time { return time.Now().Add(c.ahead) }
					}
					nodes[i] = runNode(t, n)
					if c.mute {
						n.host.RemoveStreamHandler(clockProtocol)
					}
				}
				if err := nodes[link[0]].Connect(ctx, nodes[link[1]].AddrInfo()); err != nil {
					t.Fatal(err)
				}
			}
			degree := map[int]int{}
			for _, link := range c.links {
				degree[link[0]]++
				degree[link[1]]++
			}
			for i, n := range nodes {
				if err := n.Relay().WaitMesh(ctx, shard0, degree[i]); err != nil {
					t.Fatal(err)
				}
			}
			const each = 10
			for _, p := range c.publishers {
				for i := range each {
					if _, err := nodes[p].Relay().Publish(ctx, shard0, aheadBy(p*each+i, c.ahead)); err != nil {
						t.Fatal(err)
					}
				}
			}
			n := nodes[0]

			if c.want == "" {
				log.Await(t, logUndecided)
				s := skewOf(askClocks(ctx, n.host, time.Now), testWindow) // now that all have published
				if s.wrong() || c.mute && s.answers > 0 {
					t.Errorf("peers answer %+v", s)
				}
				expect(t, n.Node, "/readyz", http.StatusOK, "ok")
				expect(t, n.Node, "/metrics", http.StatusOK, "msgpath_clock_wrong 0\n")
				return
			}
			log.Await(t, logWrong)
			expect(t, n.Node, "/readyz", http.StatusServiceUnavailable, c.want)
			expect(t, n.Node, "/healthz", http.StatusOK, "ok")
			expect(t, n.Node, "/metrics", http.StatusOK, "msgpath_clock_wrong 1\n")
			if got := n.clock.skew().ahead; (got + c.ahead).Abs() > 2*clockTimeout {
				t.Errorf("the clock is ahead by %v, want %v", got, -c.ahead)
			}
		})
	}
}

// A node says by how much its clock is wrong, and is ready again with a message that it can store.
func TestClockRecovers(t *testing.T) {
	ctx := p2ptest.Deadline(t)
	log := make(p2ptest.Log, 10_000)
	o := options(shard0)
	o.Archive, o.ArchiveWindow, o.Logger = "memory", testWindow, slog.New(log)
	store, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	store.clock.times.patience, store.clock.times.repeat = 0, 50*time.Millisecond
	stopped := time.Now() // so that the offset is exact
	store.clock.now = func() time.Time { return stopped }
	n, sender := runNode(t, store), run(t, options(shard0))
	for _, p := range []*running{sender, run(t, options(shard0))} {
		p.host.SetStreamHandler(clockProtocol, func(s network.Stream) {
			_ = binary.Write(s, binary.BigEndian, stopped.Add(time.Minute).UnixNano())
			_ = s.Close()
		})
		join(t, p, n, shard0)
	}

	if _, err := sender.Relay().Publish(ctx, shard0, aheadBy(0, time.Hour)); err != nil {
		t.Fatal(err)
	}
	log.Await(t, logWrong)
	expect(t, store, "/readyz", http.StatusServiceUnavailable, "the clock is 1m0s behind 2 of 2 peers")
	expect(t, store, "/metrics", http.StatusOK, "msgpath_clock_offset_seconds -60\n")
	expect(t, store, "/metrics", http.StatusOK, `msgpath_archive_untimely_messages_total{timestamp="future"} 1`+"\n")

	if _, err := sender.Relay().Publish(ctx, shard0, aheadBy(1, 0)); err != nil {
		t.Fatal(err)
	}
	log.Await(t, logRecovered)
	expect(t, store, "/readyz", http.StatusOK, "ok")
	expect(t, store, "/metrics", http.StatusOK, "msgpath_clock_offset_seconds 0\n")
}

// A peer that answers late has not a wrong clock, and one that does not answer is not waited for.
func TestAskClock(t *testing.T) {
	a, b := run(t, Options{}), run(t, options())
	if err := a.Connect(p2ptest.Deadline(t), b.AddrInfo()); err != nil {
		t.Fatal(err)
	}
	reading := time.Now().Add(-3 * time.Hour)
	slow := func() time.Time { reading = reading.Add(2 * time.Hour); return reading }
	if d, err := askClock(p2ptest.Deadline(t), a.host, b.ID(), slow); d != 0 || err != nil {
		t.Errorf("an exchange of two hours: ahead by %v, error %v", d, err)
	}

	ctx, cancel := context.WithCancel(p2ptest.Deadline(t))
	defer cancel()
	b.host.SetStreamHandler(clockProtocol, func(network.Stream) { cancel() })
	if got := askClocks(ctx, a.host, time.Now); len(got) != 0 {
		t.Errorf("a silent peer answers %v", got)
	}
}
