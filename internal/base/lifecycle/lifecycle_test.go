package lifecycle

import (
	"context"
	"errors"
	"sync"
	"testing"
)

func expectState(t *testing.T, l *Life, want State) {
	t.Helper()
	if got := l.State(); got != want {
		t.Errorf("state %d, want %d", got, want)
	}
}

func TestStateTransitions(t *testing.T) {
	for name, stop := range map[string]func(*Life, context.CancelFunc){
		"context ends": func(_ *Life, cancel context.CancelFunc) { cancel() },
		"stop":         func(l *Life, _ context.CancelFunc) { l.Stop() },
	} {
		t.Run(name, func(t *testing.T) {
			l := New()
			expectState(t, l, Idle)
			parent, cancel := context.WithCancel(t.Context())
			defer cancel()
			ctx, end, err := l.Start(parent)
			if err != nil {
				t.Fatal(err)
			}
			expectState(t, l, Starting)
			l.SetReady()
			<-l.Ready()
			expectState(t, l, Running)
			if _, _, err := l.Start(parent); !errors.Is(err, ErrStarted) {
				t.Errorf("second start: %v", err)
			}
			stop(l, cancel)
			<-ctx.Done()
			expectState(t, l, Stopping)
			end()
			l.Close()
			expectState(t, l, Stopped)
		})
	}
}

func TestCloseBeforeStart(t *testing.T) {
	l := New()
	l.Close()
	l.Close()
	expectState(t, l, Stopped)
	if _, _, err := l.Start(t.Context()); !errors.Is(err, ErrStarted) {
		t.Errorf("start after close: %v", err)
	}
}

// Whether Start or Close comes first, Close returns only after the component has stopped.
func TestCloseWhileStarting(t *testing.T) {
	for i := range 100 {
		l := New()
		var all sync.WaitGroup
		all.Go(func() {
			if ctx, end, err := l.Start(context.Background()); err == nil {
				l.SetReady()
				<-ctx.Done()
				end()
			}
		})
		if i%2 == 0 {
			<-l.Ready() // otherwise Close nearly always comes first
		}
		for range 2 {
			all.Go(func() {
				l.Close()
				expectState(t, l, Stopped)
			})
		}
		all.Wait()
		expectState(t, l, Stopped)
	}
}
