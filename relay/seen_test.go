package relay

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
)

// A repeated message is handled once, as long as its copies arrive within SeenTTL of each other
// (libp2p/go-libp2p-pubsub#502). After gossipsub has swept the expired id from its cache, the store detects the
// duplicate.
func TestRepeatsWithinAndAfterSeenTTL(t *testing.T) {
	p2ptest.Simulate(t, testSeen)
}

func testSeen(t *testing.T) {
	opts, store := withMemStore(Options{SeenTTL: time.Second, AllowNoPeers: true})
	n := start(t, opts)
	w := dial(t, n)
	store.relay = n.Relay
	data := encode(t, sample(0, 8))
	send := func(times int) {
		for range times {
			w.send(topicA, data)
			time.Sleep(500 * time.Millisecond)
		}
		synctest.Wait()
	}
	const copies = 400 // 200 seconds, in which the cache is swept three times
	send(copies)
	if s := n.stats(topicA); s.Received != copies || s.Duplicates != copies-1 || s.Delivered != 1 || s.Known != 0 {
		t.Errorf("%d copies within SeenTTL of each other: %+v", copies, s)
	}
	time.Sleep(2 * time.Minute) // SeenTTL and a sweep
	send(2)
	if s := n.stats(topicA); s.Duplicates != copies || s.Delivered != 1 || s.Known != 1 || n.deliveries.load() != 1 {
		t.Errorf("two copies after it was forgotten: %+v", s)
	}
	if _, err := n.Publish(t.Context(), topicA, sample(0, 8)); !errors.Is(err, ErrDuplicate) {
		t.Errorf("publish of what was received a moment ago: %v", err)
	}
	time.Sleep(2 * time.Minute)
	n.publish(topicA, sample(0, 8))
	synctest.Wait()
	if s := n.stats(topicA); s.Published != 1 || s.Known != 2 || len(store.stored) != 1 {
		t.Errorf("published after it was forgotten: %+v", s)
	}
	n.closeAndCheck()
}
