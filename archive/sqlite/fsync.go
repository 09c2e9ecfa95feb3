package sqlite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
)

// Fsync returns when all messages that were inserted before the call are on the disk. Unlike Checkpoint it
// blocks no insert, and concurrent calls share the work. It does nothing for a database in memory.
func (d *Database) Fsync(ctx context.Context) error {
	if err := d.fsync(ctx); err != nil {
		return fmt.Errorf("sqlite: fsync: %w", err)
	}
	return nil
}

func (d *Database) fsync(ctx context.Context) error {
	f := &d.flusher
	f.mu.Lock()
	f.waitIdle()
	err := cmp.Or(f.fsyncErr, f.jobErr, ctx.Err()) // the timer, not Fsync, retries a failed background job
	if f.stopped {
		err = errors.New("the file is closed")
	}
	if err != nil || f.pendingBytes[syncAll] == 0 || d.options.Sync == SyncEach {
		f.mu.Unlock()
		return err
	}
	f.start(syncAll)
	f.mu.Unlock()
	// Ignore ctx's cancellation, because the flusher would treat a cancelled job as a failed one.
	if _, _, err = d.syncPayloads(context.WithoutCancel(ctx)); err == nil {
		err = d.syncLog()
	}
	f.finish(err)
	if err != nil {
		d.options.Logger.Error("archive fsync or checkpoint failed; retrying", "error", err)
		d.startTimer()
	}
	return err
}
