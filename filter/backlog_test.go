package filter

import "testing"

func TestBacklogOfManyPeers(t *testing.T) {
	const size, perQueue, peers = 100, 64, 1000
	b := backlog{perPeer: perQueue * size}
	data := make([]byte, size)
	subs := make([]*subscriber, peers)
	for i := range subs {
		subs[i] = &subscriber{queue: make(chan *frame, 2*perQueue)}
	}
	drain := func() (copies int) {
		for _, sub := range subs {
			for ; len(sub.queue) > 0; copies++ {
				b.release(sub, <-sub.queue)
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
