package lifecycle

import (
	"context"
	"errors"
	"sync"
)

// ErrStarted is returned if a component's Run method is called a second time, or after Close.
var ErrStarted = errors.New("has run or was closed before")

// State is the phase of a component's life.
type State uint8

const (
	Idle     State = iota // Run was not called
	Starting              // Run was called
	Running               // Run has called SetReady
	Stopping              // Run's context has ended
	Stopped               // Run has returned, or Close was called before Run
)

// Life tracks the Run and Close methods of a component that runs once. It is safe for concurrent use.
type Life struct {
	ready chan struct{} // closed by SetReady
	done  chan struct{} // closed when the component has stopped

	mu      sync.Mutex
	started bool            // Start or Stop was called
	ctx     context.Context // the context that Start returned; nil before Start
	cancel  context.CancelFunc
}

// New returns the Life of a component that has not run.
func New() *Life { return &Life{ready: make(chan struct{}), done: make(chan struct{})} }

// Start is called at the beginning of Run. The context that it returns ends when ctx ends or Stop is called. Run must
// call end as the last thing it does. If Start or Stop was called before, Start returns ErrStarted.
func (l *Life) Start(ctx context.Context) (running context.Context, end func(), err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.started {
		return nil, nil, ErrStarted
	}
	l.started = true
	l.ctx, l.cancel = context.WithCancel(ctx)
	return l.ctx, func() { l.cancel(); close(l.done) }, nil
}

// SetReady closes the channel that Ready returns. Run must not call it more than once.
func (l *Life) SetReady() { close(l.ready) }

// Ready returns a channel that SetReady closes. The channel stays open if Run fails before it calls SetReady.
func (l *Life) Ready() <-chan struct{} { return l.ready }

// Stop cancels the context of Run and does not wait for Run to return. If it is called before Start, it keeps Run
// from starting.
func (l *Life) Stop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case !l.started:
		l.started = true
		close(l.done)
	case l.cancel != nil:
		l.cancel()
	}
}

// Close calls Stop and waits until Run has returned.
func (l *Life) Close() {
	l.Stop()
	<-l.done
}

// State returns the component's current state.
func (l *Life) State() State {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case isClosed(l.done):
		return Stopped
	case !l.started:
		return Idle
	case l.ctx.Err() != nil:
		return Stopping
	case isClosed(l.ready):
		return Running
	}
	return Starting
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
