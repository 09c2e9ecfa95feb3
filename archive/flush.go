package archive

import (
	"context"
	"fmt"
)

// Flush returns when Options.Stored has been called for every message that was accepted before.
func (a *Archive) Flush(ctx context.Context) error {
	a.mu.Lock()
	accepted := a.stats.Accepted
	for a.answered < accepted {
		if a.flushed == nil {
			a.flushed = make(chan struct{})
		}
		flushed := a.flushed
		a.mu.Unlock()
		select {
		case <-flushed:
		case <-ctx.Done():
			return fmt.Errorf("archive: flush: %w", ctx.Err())
		}
		a.mu.Lock()
	}
	a.mu.Unlock()
	return nil
}

// noteAnswered wakes Flush after Options.Stored was called for more messages. The caller holds a.mu.
func (a *Archive) noteAnswered(messages int) {
	a.answered += uint64(messages)
	if a.flushed != nil {
		close(a.flushed)
		a.flushed = nil
	}
}
