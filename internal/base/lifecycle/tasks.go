package lifecycle

import (
	"context"
	"sync"
)

// Tasks tracks the background work that a component does besides its Run method, and ends that work when the
// component stops. The zero value is ready for use. It is safe for concurrent use.
type Tasks[K comparable] struct {
	mu      sync.Mutex
	stopped bool
	cancels map[K]*context.CancelFunc
	running sync.WaitGroup
}

// Start registers a task. The context that it returns ends when ctx ends, Stop is called, or another task starts with
// the same key. The task must call end as the last thing it does. After Stop, ok is false and the task must not run.
func (t *Tasks[K]) Start(ctx context.Context, key K) (running context.Context, end func(), ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stopped {
		return nil, nil, false
	}
	if cancelEarlier := t.cancels[key]; cancelEarlier != nil {
		(*cancelEarlier)()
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

// Stop cancels the contexts of all tasks, keeps new tasks from starting, and waits until all have ended.
func (t *Tasks[K]) Stop() {
	t.mu.Lock()
	t.stopped = true
	for _, cancel := range t.cancels {
		(*cancel)()
	}
	t.mu.Unlock()
	t.Wait()
}
