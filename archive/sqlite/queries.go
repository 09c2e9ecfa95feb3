package sqlite

import (
	"context"
	"database/sql"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"github.com/msgpath/msgpath/internal/upkeep"
)

// gate admits the statements of queries, and can keep them out. SQLite restarts the log only at a
// moment when nobody reads it, and queries that overlap would never leave such a moment.
type gate struct {
	turns   chan struct{}       // one for each connection; the queue is here, so that exclude does not stand in it
	running *semaphore.Weighted // a statement holds 1, exclude holds all

	excluded atomic.Bool // no statement runs, and none can start
	wanted   atomic.Bool // checkpointAfterQueries is under way
}

func newGate(connections int) *gate {
	return &gate{turns: make(chan struct{}, connections), running: semaphore.NewWeighted(queryReaders)}
}

// enter waits until a statement may run. The caller calls leave unless it fails.
func (g *gate) enter(ctx context.Context) error {
	select {
	case g.turns <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	err := g.running.Acquire(ctx, 1)
	if err != nil {
		<-g.turns
	}
	return err
}

func (g *gate) leave() {
	g.running.Release(1)
	<-g.turns
}

// exclude keeps new statements out until admit, and waits for the running ones.
func (g *gate) exclude() {
	_ = g.running.Acquire(context.Background(), queryReaders) // fails only with its context
	g.excluded.Store(true)
}

func (g *gate) admit() {
	g.excluded.Store(false)
	g.running.Release(queryReaders)
}

// ifIdle calls work with all statements kept out, unless one is running. It reports whether it did.
func (g *gate) ifIdle(work func()) bool {
	if !g.excluded.Load() {
		if !g.running.TryAcquire(queryReaders) {
			return false
		}
		defer g.running.Release(queryReaders)
	}
	work()
	return true
}

// useForQuery is use for a query. If the file has to be opened again, it interrupts query and
// repeats it afterwards.
func (d *Database) useForQuery(ctx context.Context, query func(context.Context) error) error {
	once := func() (interrupted bool, err error) {
		if err := d.use(); err != nil {
			return false, err
		}
		defer d.mu.RUnlock()
		// An interrupted connection is closed, and closeAll needs one of upkeep.
		if d.dir == nil || upkeep.Marked(ctx) {
			return false, query(ctx)
		}
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(d.reopening.due, cancel)()
		err = query(ctx)
		return err != nil && d.reopening.due.Err() != nil, err
	}
	for {
		if interrupted, err := once(); !interrupted || ctx.Err() != nil {
			return err
		}
	}
}

// read calls statement with the connections for the caller: a query waits for its turn, and the archive's
// own upkeep does not.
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
	if d.queries.wanted.Swap(true) {
		return
	}
	go func() {
		defer d.queries.wanted.Store(false)
		d.queries.exclude()
		defer d.queries.admit()
		if done := d.flusher.startNext(checkpoint); done != nil {
			go d.runJob(checkpoint, 0) // after done it may open the file again, which waits for the queries
			<-done
		}
	}()
}
