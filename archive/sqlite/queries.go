package sqlite

import (
	"context"
	"database/sql"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"github.com/msgpath/msgpath/internal/base/upkeep"
)

// gate limits how many SQL statements of queries run at once, and can pause them. SQLite reuses the write-ahead log
// from its start only when nobody reads the log, and with overlapping queries that would never happen.
type gate struct {
	// slots has room for one statement per connection. Statements queue here rather than on the semaphore below, so
	// that pause does not wait behind the queued ones.
	slots   chan struct{}
	running *semaphore.Weighted // a statement holds 1 unit, pause holds all units

	paused            atomic.Bool // no statement runs, and none can start
	checkpointPending atomic.Bool // checkpointAfterQueries is under way
}

func newGate(connections int) *gate {
	return &gate{slots: make(chan struct{}, connections), running: semaphore.NewWeighted(maxQueryConns)}
}

// enter waits until a statement may run. After a nil error the caller must call leave.
func (g *gate) enter(ctx context.Context) error {
	select {
	case g.slots <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	err := g.running.Acquire(ctx, 1)
	if err != nil {
		<-g.slots
	}
	return err
}

func (g *gate) leave() {
	g.running.Release(1)
	<-g.slots
}

// pause keeps new statements out until resume is called, and waits for the running ones.
func (g *gate) pause() {
	_ = g.running.Acquire(context.Background(), maxQueryConns) // fails only with its context
	g.paused.Store(true)
}

func (g *gate) resume() {
	g.paused.Store(false)
	g.running.Release(maxQueryConns)
}

// runIfIdle calls work if no statement is running, and lets none start meanwhile. It reports whether it called work.
func (g *gate) runIfIdle(work func()) bool {
	if !g.paused.Load() {
		if !g.running.TryAcquire(maxQueryConns) {
			return false
		}
		defer g.running.Release(maxQueryConns)
	}
	work()
	return true
}

// runInterruptible calls query with d.mu read-locked (see rlockIfOpen). If the file has to be reopened, it
// interrupts query and repeats it afterwards.
func (d *Database) runInterruptible(ctx context.Context, query func(context.Context) error) error {
	attempt := func() (interrupted bool, err error) {
		if err := d.rlockIfOpen(); err != nil {
			return false, err
		}
		defer d.mu.RUnlock()
		// Do not interrupt maintenance reads (upkeep.Marked), because that would close their connection in
		// d.upkeepReader. A read-only connection must stay open: after a failed fsync, closeAll closes one last, so
		// that SQLite does not checkpoint.
		if d.segmentDir == nil || upkeep.Marked(ctx) {
			return false, query(ctx)
		}
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(d.reopening.queryCtx, cancel)()
		err = query(ctx)
		return err != nil && d.reopening.queryCtx.Err() != nil, err
	}
	for {
		if interrupted, err := attempt(); !interrupted || ctx.Err() != nil {
			return err
		}
	}
}

// withReadPool calls statement with d.upkeepReader if ctx marks a maintenance read, such as one for pruning old
// messages (see package upkeep). Otherwise it waits at d.queryGate, and calls statement with d.reader.
func (d *Database) withReadPool(ctx context.Context, statement func(*sql.DB) error) error {
	if upkeep.Marked(ctx) {
		return statement(d.upkeepReader)
	}
	if err := d.queryGate.enter(ctx); err != nil {
		return err
	}
	defer d.queryGate.leave()
	return statement(d.reader)
}

// checkpointAfterQueries holds new queries back, waits for the running statements, makes a checkpoint, and then
// lets queries run again. It does this in the background: inserts, fsyncs and other checkpoints go on meanwhile.
func (d *Database) checkpointAfterQueries() {
	if d.queryGate.checkpointPending.Swap(true) {
		return
	}
	go func() {
		defer d.queryGate.checkpointPending.Store(false)
		d.queryGate.pause()
		defer d.queryGate.resume()
		if done := d.flusher.startWhenIdle(checkpoint); done != nil {
			// runJob needs its own goroutine: after closing done it may reopen the file, which waits for the queries.
			go d.runJob(checkpoint, 0)
			<-done
		}
	}()
}
