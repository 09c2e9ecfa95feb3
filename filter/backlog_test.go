package filter

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/internal/backfill"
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

	for _, q := range queues { // each with messages of its own
		for q.push(&frame{data: data}) {
		}
	}
	if got, most := drain(), 32*perQueue+peers*perQueue/16; got > most || got < peers*perQueue/16 {
		t.Errorf("%d different messages waited, want at most %d and a share for each peer", got, most)
	}
	for range perQueue + 1 { // all with the same, which take memory once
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
		q, data := s.liveBacklog.newQueue(s.opts.Queue), make([]byte, size)
		for q.push(&frame{data: data}) {
		}
		if got := q.frames.Len(); got != want {
			t.Errorf("it holds %d messages of %d bytes, want %d", got, size, want)
		}
	}
}

func TestBurstReachesPromptClient(t *testing.T) {
	s := newServer(t, Options{})
	l := newLight(t, s)
	l.subscribe(t, s.host, "topic", "content")
	var burst []*message.Envelope
	for i := range 2000 {
		burst = append(burst, sealed(t, "topic", "content", i, 16))
	}
	for _, env := range burst {
		s.stage(t, env)
	}
	l.expect(t, burst...)
}

// A burst of live messages has its whole queue, and overtakes the missed ones that fill theirs.
func TestMissedMessagesDisplaceNoLiveOne(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		const places, missed = 8, 20
		s := newServer(t, Options{Queue: places})
		l := newLight(t, s)
		l.subscribe(t, s.host, topicA, content)
		var absence backfill.Absence
		absence.End(true)
		ctx := absence.Mark(t.Context())
		stage := func(i int, arrival message.Arrival) {
			env := sealed(t, topicA, content, i, 100_000)
			env.SetArrival(arrival)
			if err := errors.Join(s.Match(ctx, env), s.Push(ctx, env)); err != nil {
				t.Fatal(err)
			}
		}

		// No time passes during the calls, so the pusher takes only what the stream's window holds.
		p2ptest.NetworkOf(t).SetLink(s.host.ID(), l.host.ID(), p2ptest.Link{Delay: 100 * time.Millisecond})
		for i := range missed {
			stage(i, backfill.Arrival)
		}
		synctest.Wait()
		for i := range places {
			stage(missed+i, message.Arrival{})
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
		if !bytes.Contains(order, []byte(strings.Repeat("L", places)+"m")) {
			t.Errorf("got %s, want %d live messages ahead of missed ones", order, places)
		}
		if stats := s.Stats(); stats.Dropped[DropQueue] == 0 || len(order)+int(stats.Dropped[DropQueue]) != missed+places {
			t.Errorf("%d arrived, and the others must count as drops: %+v", len(order), stats)
		}
	})
}
