package node

import (
	"encoding/binary"
	"log/slog"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/node/internal/clock"
)

const (
	testWindow = 20 * time.Second

	logWrong     = "clock is wrong, the archive refuses all messages"
	logUndecided = "the latest messages from peers had timestamps outside the archive window; " +
		"check the clocks of this node and the publishers"
	logRecovered = "clock is no longer considered wrong"
)

// aheadBy returns message i with a timestamp that is ahead of now.
func aheadBy(i int, ahead time.Duration) *pb.WakuMessage {
	m := numbered(i)
	m.Timestamp = new(time.Now().Add(ahead).UnixNano())
	return m
}

// Node 0's archive refuses every message because of its timestamp. The node becomes unready only if its neighbours
// outvote its clock. To give node 0 a wrong clock, the test shifts the time of all other nodes.
func TestClockCheckAcrossTopologies(t *testing.T) {
	type links [][2]int
	star, diamond := links{{1, 0}, {2, 0}, {3, 0}}, links{{1, 0}, {2, 0}, {3, 1}, {3, 2}}
	mesh := links{{1, 0}, {2, 0}, {3, 0}, {1, 2}, {1, 3}, {2, 3}}
	wide := links{{1, 0}, {2, 0}, {3, 0}, {4, 1}, {4, 2}, {4, 3}}
	for name, c := range map[string]struct {
		links      links
		publishers []int
		ahead      time.Duration // how far the publishers' timestamps are ahead
		skewed     bool          // the clocks of all nodes but 0 are ahead by as much
		mute       bool          // the nodes do not serve clock.Protocol
		want       string        // part of the answer of /readyz; "" if node 0 is ready
	}{
		"star, all publish":               {links: star, publishers: []int{1, 2, 3}, ahead: -time.Minute, want: "s ahead of"},
		"mesh, all publish":               {links: mesh, publishers: []int{1, 2, 3}, ahead: time.Minute, want: "s behind"},
		"mesh, wrong node":                {links: mesh, publishers: []int{3}, ahead: -time.Minute, skewed: true, want: "s ahead of"},
		"diamond, wrong node":             {links: diamond, publishers: []int{3}, ahead: time.Minute, skewed: true, want: "s behind"},
		"mesh, wrong publisher":           {links: mesh, publishers: []int{3}, ahead: -time.Minute},
		"diamond, wrong publisher":        {links: diamond, publishers: []int{3}, ahead: -time.Minute},
		"wide diamond, wrong publisher":   {links: wide, publishers: []int{4}, ahead: time.Minute},
		"a single peer":                   {links: links{{1, 0}}, publishers: []int{1}, ahead: -time.Minute, skewed: true},
		"peers that do not tell the time": {links: star, publishers: []int{1, 2, 3}, ahead: -time.Minute, mute: true},
	} {
		t.Run(name, func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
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
							o.Archive = "memory"
							o.ArchiveWindow = testWindow
							o.Logger = slog.New(log)
						}
						n, err := New(o)
						if err != nil {
							t.Fatal(err)
						}
						n.clock.AskDelay, n.clock.AskInterval = 0, 50*time.Millisecond
						if i != 0 && c.skewed && !slices.Contains(c.publishers, i) { // publishing shifts ReportedTime
							n.clock.Now = func() time.Time { return time.Now().Add(c.ahead) }
						}
						nodes[i] = runNode(t, n)
						if c.mute {
							n.host.RemoveStreamHandler(clock.Protocol)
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
					s := n.clock.Ask(ctx, n.host) // now that all have published
					if s.Wrong() || c.mute && s.Answers > 0 {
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
				if got := n.clock.Skew().Ahead; (got + c.ahead).Abs() > 2*clock.ExchangeTimeout {
					t.Errorf("the clock is ahead by %v, want %v", got, -c.ahead)
				}
			})
		})
	}
}

// A node says by how much its clock is wrong, and is ready again once it gets a message that it can store.
func TestClockRecovers(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		ctx := p2ptest.Deadline(t)
		log := make(p2ptest.Log, 10_000)
		o := options(shard0)
		o.Archive = "memory"
		o.ArchiveWindow = testWindow
		o.Logger = slog.New(log)
		store, err := New(o)
		if err != nil {
			t.Fatal(err)
		}
		store.clock.AskDelay, store.clock.AskInterval = 0, 50*time.Millisecond
		frozen := time.Now() // so that the offset is exact
		store.clock.Now = func() time.Time { return frozen }
		n, sender := runNode(t, store), run(t, options(shard0))
		for _, p := range []*running{sender, run(t, options(shard0))} {
			p.host.SetStreamHandler(clock.Protocol, func(s network.Stream) {
				_ = binary.Write(s, binary.BigEndian, frozen.Add(time.Minute).UnixNano())
				_ = s.Close()
			})
			connect(t, p, n, shard0)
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
	})
}
