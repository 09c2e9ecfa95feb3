package archive

import (
	"context"
	"fmt"
)

// Flush waits until Options.Stored has returned for every message that was accepted before the call.
func (a *Archive) Flush(ctx context.Context) error {
	a.mu.Lock()
	accepted := a.stats.Accepted
	for a.numReported < accepted {
		if a.moreReported == nil {
			a.moreReported = make(chan struct{})
		}
		moreReported := a.moreReported
		a.mu.Unlock()
		select {
		case <-moreReported:
		case <-ctx.Done():
			return fmt.Errorf("archive: flush: %w", ctx.Err())
		}
		a.mu.Lock()
	}
	a.mu.Unlock()
	return nil
}

// addReported records that Options.Stored has returned for more messages, and wakes Flush. The caller holds a.mu.
func (a *Archive) addReported(messages int) {
	a.numReported += uint64(messages)
	if a.moreReported != nil {
		close(a.moreReported)
		a.moreReported = nil
	}
}
