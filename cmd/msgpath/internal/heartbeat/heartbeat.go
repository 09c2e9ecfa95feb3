package heartbeat

import (
	"fmt"
	"io"
	"sync"
	"time"
)

const interval = 15 * time.Second

// Start writes a line with the result of status to w every 15 seconds, until stop is called. Another goroutine calls
// status, and nothing else may write to w meanwhile. w may be nil.
func Start(w io.Writer, status func() string) (stop func()) {
	if w == nil {
		return func() {}
	}
	started := time.Now()
	stopped := make(chan struct{})
	var writer sync.WaitGroup
	writer.Go(func() {
		ticks := time.Tick(interval)
		for {
			select {
			case <-stopped:
				return
			case <-ticks:
				fmt.Fprintf(w, "msgpath: %s after %.0f s\n", status(), time.Since(started).Seconds())
			}
		}
	})
	return func() {
		close(stopped)
		writer.Wait()
	}
}

// Still is [Start] for a step that has nothing to count. activity is a phrase such as "building main".
func Still(w io.Writer, activity string) (stop func()) {
	return Start(w, func() string { return "still " + activity })
}
