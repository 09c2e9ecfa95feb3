package filter

import (
	"testing"

	"github.com/msgpath/msgpath/internal/fifo"
	"github.com/msgpath/msgpath/message"
)

func TestBacklogOfManyPeers(t *testing.T) {
	const size, perQueue, peers = 100, 64, 1000
	b := backlog{perPeer: perQueue * size}
	data := make([]byte, size)
	subs := make([]*subscriber, peers)
	for i := range subs {
		subs[i] = &subscriber{queue: fifo.New[*frame](2 * perQueue)}
	}
	drain := func() (copies int) {
		for _, sub := range subs {
			for ; sub.queue.Len() > 0; copies++ {
				f, _ := sub.queue.Pop()
				b.release(sub, f)
			}
		}
		return copies
	}

	for _, sub := range subs { // each with messages of its own
		for b.enqueue(sub, &frame{data: data}) {
		}
	}
	if got, most := drain(), 32*perQueue+peers*perQueue/16; got > most || got < peers*perQueue/16 {
		t.Errorf("%d different messages waited, want at most %d and a share for each peer", got, most)
	}
	for range perQueue + 1 { // all with the same, which take memory once
		f := &frame{data: data}
		for _, sub := range subs {
			b.enqueue(sub, f)
		}
	}
	if got := drain(); got != peers*perQueue || b.total.Load() != 0 {
		t.Errorf("%d copies of one burst waited, want %d; %d bytes remain", got, peers*perQueue, b.total.Load())
	}
}

func TestDefaultQueueIsBoundedByMemory(t *testing.T) {
	for size, want := range map[int]int{100: 8192, 7 << 10: 1024, message.DefaultMaxSize: 64, 1 << 20: 64} {
		s := newServer(t, Options{})
		sub, data := &subscriber{queue: fifo.New[*frame](s.opts.Queue)}, make([]byte, size)
		for s.backlog.enqueue(sub, &frame{data: data}) {
		}
		if got := sub.queue.Len(); got != want {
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
