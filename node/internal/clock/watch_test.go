package clock

import (
	"context"
	"log/slog"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil/leaktest"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

const testWindow = 20 * time.Second

// aheadBy returns a message with a timestamp that is ahead of now.
func aheadBy(ahead time.Duration) *pb.WakuMessage {
	return &pb.WakuMessage{ContentTopic: "/a", Timestamp: new(time.Now().Add(ahead).UnixNano())}
}

func TestSkewOf(t *testing.T) {
	const m = time.Minute
	for name, c := range map[string]struct {
		ahead []time.Duration
		want  time.Duration // 0 if the clock is not wrong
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
		if s := skewOf(c.ahead, testWindow); s.Wrong() != (c.want != 0) || s.Wrong() && s.Ahead != c.want {
			t.Errorf("%s: %+v, want ahead by %v", name, s, c.want)
		}
	}
}

// testWatch is a running Watch. Its three simulated peers all say that its clock is off by the duration in ahead.
type testWatch struct {
	*Watch
	ahead, asked atomic.Int64
}

func startWatch(t *testing.T) *testWatch {
	w := &testWatch{Watch: New(testWindow, slog.New(slog.DiscardHandler))}
	w.ahead.Store(int64(time.Minute))
	go w.run(t.Context(), func(context.Context) Skew {
		w.asked.Add(1)
		time.Sleep(time.Second / 2)
		d := time.Duration(w.ahead.Load())
		return skewOf([]time.Duration{d, d, d}, testWindow)
	})
	return w
}

// observe passes m to the Watch as a new arrival. from is "" for the node's own message.
func (w *testWatch) observe(t *testing.T, m *pb.WakuMessage, from string) {
	t.Helper()
	env, err := message.Seal(counters.Set{}, message.Format{}, "topic", m, counters.Site{})
	if err != nil {
		t.Fatal(err)
	}
	env.SetArrival(message.Arrival{At: time.Now().UnixNano(), From: from})
	w.Observe(env)
}

// observeLate passes the Watch one message per second, each a minute old and so outside the window.
func (w *testWatch) observeLate(t *testing.T, seconds int) {
	t.Helper()
	for range seconds {
		w.observe(t, aheadBy(-time.Minute), "peer")
		time.Sleep(time.Second)
	}
	synctest.Wait()
}

func TestWatch(t *testing.T) {
	ephemeral := func(m *pb.WakuMessage) *pb.WakuMessage { m.Ephemeral = new(true); return m }
	for name, c := range map[string]struct {
		then  func(*testing.T, *testWatch)
		ready bool
	}{
		"refusals go on":    {func(t *testing.T, w *testWatch) { w.observeLate(t, 300) }, false},
		"a message in time": {func(t *testing.T, w *testWatch) { w.observe(t, aheadBy(0), "peer") }, true},
		"its own message":   {func(t *testing.T, w *testWatch) { w.observe(t, aheadBy(0), "") }, false},
		"an ephemeral message": {
			func(t *testing.T, w *testWatch) { w.observe(t, ephemeral(aheadBy(0)), "peer") }, false,
		},
		"the clock is set":         {func(_ *testing.T, w *testWatch) { w.ahead.Store(0); time.Sleep(7 * time.Second) }, true},
		"no traffic for a while":   {func(*testing.T, *testWatch) { time.Sleep(50 * time.Second) }, false},
		"no traffic for over 60 s": {func(*testing.T, *testWatch) { time.Sleep(61 * time.Second) }, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := startWatch(t)
				w.observeLate(t, 9)
				if err := w.Ready(); err != nil {
					t.Errorf("after 9 s: %v", err)
				}
				w.observeLate(t, 2)
				if err := w.Ready(); err == nil || !strings.Contains(err.Error(), "1m0s ahead of 3 of 3 peers") {
					t.Errorf("after 11 s: got error %v, want the offset", err)
				}
				c.then(t, w)
				if err := w.Ready(); (err == nil) != c.ready {
					t.Errorf("got error %v, want ready: %v", err, c.ready)
				}
				defer time.Sleep(time.Second) // lets a pending query of the peers finish
			})
		})
	}
}

func TestWatchAsksOnlyIfAllIsRefused(t *testing.T) {
	for name, traffic := range map[string]func(*testing.T, *testWatch){
		"some in time": func(t *testing.T, w *testWatch) { w.observeLate(t, 8); w.observe(t, aheadBy(0), "peer") },
		"own":          func(t *testing.T, w *testWatch) { w.observe(t, aheadBy(-time.Minute), "") },
		"no timestamp": func(t *testing.T, w *testWatch) { w.observe(t, &pb.WakuMessage{ContentTopic: "/a"}, "peer") },
		"ephemeral": func(t *testing.T, w *testWatch) {
			w.observe(t, &pb.WakuMessage{ContentTopic: "/a", Timestamp: proto.Int64(1), Ephemeral: new(true)}, "peer")
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := startWatch(t)
			for range 30 {
				traffic(t, w)
				time.Sleep(time.Second)
			}
			if w.asked.Load() != 0 || w.Ready() != nil {
				t.Errorf("%s: asked %d times, error %v", name, w.asked.Load(), w.Ready())
			}
		})
	}
}

// While the node publishes, the time that it reports to peers follows the timestamps of its own messages.
func TestPeerTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := startWatch(t)
		w.observe(t, aheadBy(-time.Hour), "")
		for _, want := range []time.Duration{-time.Hour, 0} {
			if got := time.Until(w.ReportedTime()); got != want {
				t.Errorf("ahead by %v, want %v", got, want)
			}
			time.Sleep(time.Minute)
		}
	})
}

// A slow answer is not mistaken for a wrong clock, and Ask does not wait for a silent peer once ctx has ended.
func TestAsk(t *testing.T) {
	a, b, w := p2ptest.Host(t), p2ptest.Host(t), New(testWindow, slog.New(slog.DiscardHandler))
	b.SetStreamHandler(Protocol, w.TellTime)
	p2ptest.Connect(t, a, b)
	reading := time.Now().Add(-3 * time.Hour) // slow returns an hour ago, then an hour from now
	slow := func() time.Time { reading = reading.Add(2 * time.Hour); return reading }
	if d, err := askPeer(p2ptest.Deadline(t), a, b.ID(), slow); d != 0 || err != nil {
		t.Errorf("an exchange of two hours: ahead by %v, error %v", d, err)
	}

	ctx, cancel := context.WithCancel(p2ptest.Deadline(t))
	defer cancel()
	b.SetStreamHandler(Protocol, func(network.Stream) { cancel() })
	if got := w.Ask(ctx, a); got.Answers != 0 {
		t.Errorf("a silent peer answers %v", got)
	}
}
