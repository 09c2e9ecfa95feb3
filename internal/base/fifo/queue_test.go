package fifo

import "testing"

func TestQueueKeepsOrderAndReturnsMemory(t *testing.T) {
	const limit = 1000
	q := New[int](limit)
	for i := range limit + 1 {
		if got, want := q.Push(i), i < limit; got != want {
			t.Fatalf("Push of item %d returned %v", i, got)
		}
	}
	for want := range limit {
		select {
		case <-q.Ready():
		default:
			t.Fatalf("not ready with %d items", q.Len())
		}
		if got, ok := q.Pop(); !ok || got != want {
			t.Fatalf("Pop returned %d, %v; want %d", got, ok, want)
		}
	}
	if got, ok := q.Pop(); ok {
		t.Errorf("the empty queue returned %d", got)
	}
	if kept := cap(q.items.items); kept > limit/10 {
		t.Errorf("the empty queue keeps room for %d items", kept)
	}
}
