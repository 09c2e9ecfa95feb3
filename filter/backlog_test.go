package filter

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/internal/p2p/backfill"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
)

func TestBacklogOfManyPeers(t *testing.T) {
	const size, perQueue, peers = 100, 64, 1000
	b := backlog{maxBytesPerPeer: perQueue * size}
	data := make([]byte, size)
	queues := make([]*queue, peers)
	for i := range queues {
		queues[i] = b.newQueue(2 * perQueue)
	}
	drain := func() (copies int) {
		for _, q := range queues {
			for ; q.frames.Len() > 0; copies++ {
				q.pop()
			}
		}
		return copies
	}

	for _, q := range queues { // fill each queue with different messages
		for q.push(&frame{data: data}) {
		}
	}
	// Once the backlog holds the bytes of 32 full queues, each peer's limit falls to a 16th.
	if got, maxCopies := drain(), 32*perQueue+peers*perQueue/16; got > maxCopies || got < peers*perQueue/16 {
		t.Errorf("%d different messages waited, want at most %d and a share for each peer", got, maxCopies)
	}
	for range perQueue + 1 { // all queues get the same messages, whose bytes count once
		f := &frame{data: data}
		for _, q := range queues {
			q.push(f)
		}
	}
	if got := drain(); got != peers*perQueue || b.totalBytes.Load() != 0 {
		t.Errorf("%d copies of one burst waited, want %d; %d bytes remain", got, peers*perQueue, b.totalBytes.Load())
	}
}

func TestDefaultQueueIsBoundedByMemory(t *testing.T) {
	for size, want := range map[int]int{100: 8192, 7 << 10: 1024, message.DefaultMaxSize: 64, 1 << 20: 64} {
		s := newServer(t, Options{})
		q := s.liveBacklog.newQueue(s.opts.Queue)
		data := make([]byte, size)
		for q.push(&frame{data: data}) {
		}
		if got := q.frames.Len(); got != want {
			t.Errorf("it holds %d messages of %d bytes, want %d", got, size, want)
		}
	}
}

func TestBurstReachesFastClient(t *testing.T) {
	s := newServer(t, Options{})
	l := newLight(t, s)
	l.subscribe(t, s.host, "topic", "content")
	var burst []*message.Envelope
	for i := range 2000 {
		burst = append(burst, newMessageOn(t, "topic", "content", i, 16))
	}
	for _, env := range burst {
		s.matchAndPush(t, env)
	}
	l.expect(t, burst...)
}

// Missed messages (fetched by store sync) fill their own queue. A live burst loses nothing and overtakes them.
func TestMissedMessagesDisplaceNoLiveOne(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		const queueLen, missed = 8, 20
		s := newServer(t, Options{Queue: queueLen})
		l := newLight(t, s)
		l.subscribe(t, s.host, topicA, content)
		var absence backfill.Absence
		absence.End(true) // as after a restart of the node
		ctx := absence.Mark(t.Context())
		matchAndPush := func(i int, arrival message.Arrival) {
			env := newMessageOn(t, topicA, content, i, 100_000)
			env.SetArrival(arrival)
			if err := errors.Join(s.Match(ctx, env), s.Push(ctx, env)); err != nil {
				t.Fatal(err)
			}
		}

		// No virtual time passes in the loops below, so the pusher writes only what fits in the stream's window.
		p2ptest.NetworkOf(t).SetLink(s.host.ID(), l.host.ID(), p2ptest.Link{Delay: 100 * time.Millisecond})
		for i := range missed {
			matchAndPush(i, backfill.Arrival)
		}
		synctest.Wait()
		for i := range queueLen {
			matchAndPush(missed+i, message.Arrival{})
		}
		time.Sleep(time.Minute)

		var order []byte
		for len(l.got) > 0 {
			if env := <-l.got; env.Decoded().GetTimestamp() < missed {
				order = append(order, 'm')
			} else {
				order = append(order, 'L')
			}
		}
		if !bytes.Contains(order, []byte(strings.Repeat("L", queueLen)+"m")) {
			t.Errorf("got %s, want %d live messages ahead of missed ones", order, queueLen)
		}
		if stats := s.Stats(); stats.Dropped[DropQueue] == 0 || len(order)+int(stats.Dropped[DropQueue]) != missed+queueLen {
			t.Errorf("%d arrived, and the others must count as drops: %+v", len(order), stats)
		}
	})
}
