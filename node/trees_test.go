package node

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/relay"
)

// burst publishes messages at once, and returns their ids.
func (s *station) burst(messages, size int) (ids []uint64) {
	for range messages {
		id, payload := lastMessageID.Add(1), make([]byte, size)
		binary.BigEndian.PutUint64(payload, id)
		s.must(s.publish(&pb.WakuMessage{Payload: payload, ContentTopic: "/far/1/x/proto", Timestamp: new(time.Now().UnixNano())}))
		ids = append(ids, id)
	}
	return ids
}

// A leaf reaches four neighbours over one link, and the traffic uses 48 % of its bandwidth. The neighbours'
// announcements overtake the bursts that are queued for the link. The leaf gets every message, and about one copy of
// each.
func TestTreesOnNarrowLink(t *testing.T) {
	span := 90 * time.Second
	if testing.Short() && !testutil.SlowEnabled() { // large traffic is slow under the race detector
		span = 20 * time.Second // three of the longest bursts
	}
	for name, c := range map[string]struct {
		mbit        float64
		burst, size int
	}{
		"short bursts":   {5, 6, 30_000},
		"bursts of 1 s":  {5, 20, 30_000},
		"bursts of 3 s":  {5, 60, 30_000},
		"bursts of 4 s":  {5, 85, 30_000},
		"small messages": {1, 200, 1500},
		"large messages": {5, 15, 100_000},
		"slow messages":  {2, 5, 140_000},
		"slow bursts":    {3, 8, 140_000},
		"wider link":     {20, 50, 100_000},
	} {
		t.Run(name, func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				trees := func(o *Options) { o.Relay.Routing = relay.RoutingTrees }
				publisher, leaf := newStation(t, relaying, trees), newStation(t, archiving, trees)
				var forwarders []*station
				for range 4 {
					forwarders = append(forwarders, newStation(t, relaying, trees))
				}
				publisher.dial(forwarders...)
				leaf.dialOver(c.mbit, forwarders...)
				publishFor(2, 100, 3*time.Second, publisher) // lets the nodes build the tree
				time.Sleep(time.Second)

				before := leaf.node.Relay().Stats()[0].Received
				period := time.Duration(float64(8*c.burst*c.size) / (0.48 * c.mbit) * float64(time.Microsecond))
				var ids []uint64
				for began := time.Now(); time.Since(began) < span; {
					ids = append(ids, publisher.burst(c.burst, c.size)...)
					time.Sleep(period)
				}
				leaf.expectShare(ids, 100, 20*time.Second)
				copies := float64(leaf.node.Relay().Stats()[0].Received-before) / float64(len(ids))
				t.Logf("%.2f copies of each message", copies)
				if copies > 1.5 {
					t.Error("want at most 1.5 copies")
				}
			})
		})
	}
}
