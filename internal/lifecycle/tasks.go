package lifecycle

import (
	"context"
	"sync"
)

// Tasks is work that a part does beside its Run, and ends when it stops. The zero value is ready for
// use, and its methods may be called from several goroutines.
type Tasks[K comparable] struct {
	mu      sync.Mutex
	stopped bool
	cancels map[K]*context.CancelFunc
	running sync.WaitGroup
}

// Start begins a task, unless Stop was called. The context it returns ends with ctx, with Stop, and
// with the next task of the same key. The task calls end as the last thing it does.
func (t *Tasks[K]) Start(ctx context.Context, key K) (running context.Context, end func(), ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stopped {
		return nil, nil, false
	}
	if earlier := t.cancels[key]; earlier != nil {
		(*earlier)()
	}
	if t.cancels == nil {
		t.cancels = make(map[K]*context.CancelFunc)
	}
	ctx, cancel := context.WithCancel(ctx)
	t.cancels[key] = &cancel
	t.running.Add(1)
	return ctx, func() {
		cancel()
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.cancels[key] == &cancel {
			delete(t.cancels, key)
		}
		t.running.Done()
	}, true
}

// Wait waits until all tasks have ended.
func (t *Tasks[K]) Wait() { t.running.Wait() }

// Stop ends the contexts of all tasks, lets no other start, and waits for them.
func (t *Tasks[K]) Stop() {
	t.mu.Lock()
	t.stopped = true
	for _, cancel := range t.cancels {
		(*cancel)()
	}
	t.mu.Unlock()
	t.Wait()
}
