package sqlite

import (
	"context"
	"database/sql"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"github.com/msgpath/msgpath/internal/upkeep"
)

// gate admits the statements of queries, and can pause them. SQLite restarts the write-ahead log only at a
// moment when nobody reads the log, and queries that overlap would never leave such a moment.
type gate struct {
	// slots has room for one statement per connection. Statements queue here rather than on running, so that
	// pause does not wait behind the queued ones.
	slots   chan struct{}
	running *semaphore.Weighted // a statement holds 1, pause holds all

	paused            atomic.Bool // no statement runs, and none can start
	checkpointPending atomic.Bool // checkpointAfterQueries is under way
}

func newGate(connections int) *gate {
	return &gate{slots: make(chan struct{}, connections), running: semaphore.NewWeighted(queryReaders)}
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
	_ = g.running.Acquire(context.Background(), queryReaders) // fails only with its context
	g.paused.Store(true)
}

func (g *gate) resume() {
	g.paused.Store(false)
	g.running.Release(queryReaders)
}

// runIfIdle calls work with all statements kept out, unless one is running. It reports whether it called work.
func (g *gate) runIfIdle(work func()) bool {
	if !g.paused.Load() {
		if !g.running.TryAcquire(queryReaders) {
			return false
		}
		defer g.running.Release(queryReaders)
	}
	work()
	return true
}

// useForQuery calls query with d.mu read-locked (see Database.use). If the file has to be reopened, it
// interrupts query and repeats it afterwards.
func (d *Database) useForQuery(ctx context.Context, query func(context.Context) error) error {
	attempt := func() (interrupted bool, err error) {
		if err := d.use(); err != nil {
			return false, err
		}
		defer d.mu.RUnlock()
		// Upkeep reads are not interrupted. An interrupted connection is closed, and closeAll needs an open
		// connection in d.upkeep to close last.
		if d.dir == nil || upkeep.Marked(ctx) {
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

// read calls statement with the connection pool that suits ctx. A query first waits at the gate d.queries.
// An upkeep read, such as one for the retention (see package upkeep), does not.
func (d *Database) read(ctx context.Context, statement func(*sql.DB) error) error {
	if upkeep.Marked(ctx) {
		return statement(d.upkeep)
	}
	if err := d.queries.enter(ctx); err != nil {
		return err
	}
	defer d.queries.leave()
	return statement(d.reader)
}

// checkpointAfterQueries makes new queries wait until the running statements have ended and a checkpoint
// has been made without them. It returns at once: inserts, fsyncs and other checkpoints go on meanwhile.
func (d *Database) checkpointAfterQueries() {
	if d.queries.checkpointPending.Swap(true) {
		return
	}
	go func() {
		defer d.queries.checkpointPending.Store(false)
		d.queries.pause()
		defer d.queries.resume()
		if done := d.flusher.startNext(checkpoint); done != nil {
			// runJob needs its own goroutine: after closing done it may reopen the file, which waits for the queries.
			go d.runJob(checkpoint, 0)
			<-done
		}
	}()
}
