package sqlite

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"sync"
	"time"

	"modernc.org/sqlite"
	sqlite3 "modernc.org/sqlite/lib"

	"github.com/msgpath/msgpath/archive/segments"
)

// job is a kind of background work. Each kind includes the work of the kinds before it.
type job int

const (
	syncLast   job = iota // fsync the last segment
	syncAll               // fsync all payloads, and then the log
	checkpoint            // fsync all payloads, and move the log into the file
)

// flusher schedules the background work of a file, one job at a time. A job starts when enough was
// written, and at the latest with the timer.
type flusher struct {
	mu      sync.Mutex
	waiting [checkpoint + 1]int64 // bytes written since a job of each kind started, and did not fail
	taken   [checkpoint + 1]int64 // bytes of the running job
	done    chan struct{}         // closed when the running job ends; nil: none runs
	timer   *time.Timer           // nil: nothing is due
	stopped bool                  // no job may start
	err     error                 // of the last job; the timer repeats it
	broken  error                 // of a failed fsync, until the file was opened again

	syncing sync.Mutex // held from an fsync until its error is stored
}

// add counts n bytes, and starts a job if syncAt bytes are due for an fsync of the last segment, or
// checkpointAt for a checkpoint. The caller then does the job and calls finish.
func (f *flusher) add(n, syncAt, checkpointAt int64) (next job, started bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for kind := range f.waiting {
		f.waiting[kind] += n
	}
	switch {
	case f.done != nil, f.stopped, f.err != nil, f.broken != nil: // the timer starts the next job
		return 0, false
	case f.waiting[checkpoint] >= checkpointAt:
		next = checkpoint
	case f.waiting[syncLast] >= syncAt:
		next = syncLast
	default:
		return 0, false
	}
	f.start(next)
	return next, true
}

// start starts a job. The caller holds f.mu, and no job runs.
func (f *flusher) start(next job) {
	f.done = make(chan struct{})
	for kind := range next + 1 {
		f.taken[kind], f.waiting[kind] = f.waiting[kind], 0
	}
}

// startNext starts a job when the running one has ended, and returns a channel that is closed when it
// ends. It returns nil if no job may start, or if that is left to the timer.
func (f *flusher) startNext(next job) (done <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.idle()
	if f.stopped || f.err != nil || f.broken != nil {
		return nil
	}
	f.start(next)
	return f.done
}

// finish ends the running job. What a failed job has not done stays due.
func (f *flusher) finish(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for kind := range f.taken {
		if err != nil {
			f.waiting[kind] += f.taken[kind]
		}
		f.taken[kind] = 0
	}
	f.err = err
	close(f.done)
	f.done = nil
}

// idle waits until no job runs. The caller holds f.mu.
func (f *flusher) idle() {
	for done := f.done; done != nil; done = f.done {
		f.mu.Unlock()
		<-done
		f.mu.Lock()
	}
}

// stop waits until no fsync and no checkpoint runs, and lets no other start. Failed ones are not
// repeated; stop returns the error of a failed fsync.
func (f *flusher) stop() (broken error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.stopped = true
	if f.timer != nil {
		f.timer.Stop()
		f.timer = nil
	}
	f.idle()
	broken, f.broken, f.err = f.broken, nil, nil
	return broken
}

// restart lets jobs start again. broken is the error of a failed fsync; nil: none has failed.
func (f *flusher) restart(broken error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.stopped, f.broken = false, broken
}

// failedSync returns the error of a failed fsync, after which the file was not opened again.
func (f *flusher) failedSync() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.broken
}

// waitForRoom blocks while a job runs and limit bytes or more wait for a checkpoint. It returns an
// error if no checkpoint makes room, or if an fsync has failed.
func (f *flusher) waitForRoom(ctx context.Context, limit int64) error {
	for {
		f.mu.Lock()
		done, err, broken, full := f.done, f.err, f.broken, f.waiting[checkpoint] >= limit
		f.mu.Unlock()
		switch {
		case broken != nil:
			return broken
		case !full:
			return nil
		case done == nil:
			return err
		}
		select {
		case <-done:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// sync calls fsync and returns its error. After a failed fsync, a later success proves nothing, so
// sync returns the first such error until the file was opened again.
func (f *flusher) sync(fsync func() error) error {
	f.syncing.Lock()
	defer f.syncing.Unlock()
	err := f.note(fsync())
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.broken != nil {
		return f.broken
	}
	return err
}

// note stores the error of a failed fsync, also of SQLite's, and returns err. The error of an fsync
// wraps segments.ErrUnsynced.
func (f *flusher) note(err error) error {
	var refusal *sqlite.Error
	if errors.As(err, &refusal) && (refusal.Code() == sqlite3.SQLITE_IOERR_FSYNC || refusal.Code() == sqlite3.SQLITE_IOERR_DIR_FSYNC) {
		err = fmt.Errorf("%w: %w", segments.ErrUnsynced, err)
	}
	if errors.Is(err, segments.ErrUnsynced) {
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.broken == nil {
			f.broken = err
		}
	}
	return err
}

// Ready returns nil, or the error of the last fsync or checkpoint. It is repeated every
// Options.Interval. Until it works, a loss of power may take more than the latest messages.
func (d *Database) Ready() error {
	d.flusher.mu.Lock()
	defer d.flusher.mu.Unlock()
	if d.flusher.broken != nil {
		return fmt.Errorf("sqlite: %w", d.flusher.broken)
	}
	if d.flusher.err != nil {
		return fmt.Errorf("sqlite: %w", d.flusher.err)
	}
	return nil
}

// flushInBackground counts n written bytes. It starts a job on a goroutine when enough came together,
// and else the timer. segment has the last payload; 0: rows have all.
func (d *Database) flushInBackground(n, segment int64) {
	if d.dir == nil {
		return
	}
	syncAt := d.limits().checkpoint
	if segment > 0 && d.options.Sync == SyncLater {
		syncAt = d.options.fsync
	}
	next, started := d.flusher.add(n, syncAt, d.limits().checkpoint)
	if started {
		go d.run(next, segment)
	}
	if d.options.Sync == SyncLater && next != checkpoint {
		d.startTimer()
	}
}

// startTimer starts a job after Options.Interval, unless one is due before.
func (d *Database) startTimer() {
	f := &d.flusher
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.timer == nil && !f.stopped {
		f.timer = time.AfterFunc(d.options.Interval, d.flushOnTime)
	}
}

// flushOnTime runs the fsync or checkpoint that is due, and repeats a failed one.
func (d *Database) flushOnTime() {
	f := &d.flusher
	f.mu.Lock()
	f.timer = nil
	f.idle()
	next := syncAll
	if f.waiting[checkpoint] >= d.limits().checkpoint {
		next = checkpoint
	}
	broken := f.broken != nil
	if f.stopped || !broken && f.waiting[next] == 0 && f.err == nil {
		f.mu.Unlock()
		return
	}
	if !broken {
		f.start(next)
	}
	f.mu.Unlock()
	if broken {
		_ = d.reopen(context.Background(), true) // after an error, the timer starts it again
	} else {
		d.run(next, 0)
	}
}

// run does a job that was started.
func (d *Database) run(next job, segment int64) {
	ctx := context.Background()
	before := d.Ready()
	var err error
	switch next {
	case syncLast:
		err = d.syncSegment(ctx, segment)
	case syncAll:
		if _, _, err = d.syncPayloads(ctx); err == nil {
			err = d.syncLog()
		}
	case checkpoint:
		err = d.flush(ctx, "PASSIVE")
	}
	d.flusher.finish(err)
	switch {
	case errors.Is(err, segments.ErrUnsynced):
		_ = d.reopen(context.Background(), false) // after an error, the timer starts it again
	case err != nil:
		if before == nil {
			d.options.Logger.Error("archive cannot fsync or checkpoint, and tries again", slog.Any("error", err))
		}
		d.startTimer()
	case before != nil:
		d.options.Logger.Info("archive fsyncs and checkpoints again")
	}
}

// Checkpoint fsyncs all payloads and moves the write-ahead log into the file, as Close
// does. It waits for no query: the part of the log that a running one reads is fsynced, and is moved
// when that has ended. It does nothing for a database in memory.
func (d *Database) Checkpoint(ctx context.Context) error {
	if err := d.useSynced(ctx); err != nil {
		return fmt.Errorf("sqlite: checkpoint: %w", err)
	}
	defer d.mu.RUnlock()
	if err := d.flushAll(ctx); err != nil {
		return fmt.Errorf("sqlite: checkpoint: %w", err)
	}
	return nil
}

// flushAll waits for the running job and then flushes everything, including what a failed
// checkpoint left.
func (d *Database) flushAll(ctx context.Context) error {
	if d.dir == nil {
		return nil
	}
	f := &d.flusher
	f.mu.Lock()
	f.idle()
	f.start(checkpoint)
	f.mu.Unlock()
	var err error
	if d.queries.running.TryAcquire(readers) { // TRUNCATE would wait for them with the write lock
		err = d.flush(ctx, "TRUNCATE")
		d.queries.running.Release(readers)
	} else if err = d.flush(ctx, "PASSIVE"); err == nil {
		d.checkpointAfterQueries()
	}
	f.finish(err)
	if err != nil {
		d.startTimer()
	}
	return err
}

// flush fsyncs the payloads of all rows, notes that in the table synced, and moves the
// write-ahead log into the file. Inserts go on meanwhile. Nothing else moves the log:
// SQLite would do it in a commit, and not report an error.
//
// Mode PASSIVE leaves the part of the log that others still read, and leaves all of it
// to another connection that is moving it. TRUNCATE waits for both, up to busyTimeout;
// SQLite itself waits for readers only. What stays in the log is fsynced there.
func (d *Database) flush(ctx context.Context, mode string) error {
	from, to, err := d.syncPayloads(ctx)
	if err != nil {
		return err
	}
	if from != to { // another process may have stored a later place; for the context, see statements
		_, err := d.writer.ExecContext(context.WithoutCancel(ctx), `UPDATE synced SET segment = ?1, "offset" = ?2
			WHERE (segment, "offset") < (?1, ?2)`, to.Segment, to.Offset)
		if err != nil {
			return d.flusher.note(err)
		}
	}
	ctx, cancel := context.WithTimeoutCause(ctx, busyTimeout+time.Second, errLogBusy)
	defer cancel()
	for wait := time.Millisecond; ; wait = min(2*wait, 100*time.Millisecond) {
		busy, pages, moved, err := d.checkpointWAL(ctx, d.checkpointer, mode)
		if err == nil && mode == "PASSIVE" && pages*pageBytes >= d.limits().log {
			// SQLite appends to the log until all of it was moved and nobody reads it. Inserts and
			// queries wait while the rest is moved.
			if !d.queries.ifIdle(func() { busy, pages, moved, err = d.checkpointWAL(context.WithoutCancel(ctx), d.writer, mode) }) {
				d.checkpointAfterQueries()
			}
		}
		switch {
		case err != nil:
			return err
		case !busy && moved == pages:
			return nil
		case mode == "PASSIVE": // SQLite fsyncs the log only if it can move a part of it
			return d.syncLog()
		case pages >= 0:
			err = fmt.Errorf("checkpoint: the log is in use, %d of its %d pages were moved", moved, pages)
			return errors.Join(err, d.syncLog())
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return fmt.Errorf("checkpoint: %w", context.Cause(ctx))
		}
	}
}

var errLogBusy = errors.New("another connection moves the log, and does not end")

// checkpointWAL moves the write-ahead log into the file. It returns the number of pages in the log, or -1
// while another connection moves it, and how many of them are in the file.
func (d *Database) checkpointWAL(ctx context.Context, on *sql.DB, mode string) (busy bool, pages, moved int64, err error) {
	conn, err := on.Conn(ctx)
	if err == nil {
		// Transactions beside and after the checkpoint advance the mark, also one that waits for conn.
		d.checkpoints.Add(1)
		err = d.flusher.note(conn.QueryRowContext(ctx, "PRAGMA wal_checkpoint("+mode+")").Scan(&busy, &pages, &moved))
		d.checkpoints.Add(1)
		_ = conn.Close() // returns it to the pool
	}
	if err != nil {
		err = fmt.Errorf("checkpoint: %w", err)
	}
	return busy, pages, moved, err
}

// syncPayloads fsyncs the payloads of all rows. The table synced knows those in front of from;
// to is behind the last.
func (d *Database) syncPayloads(ctx context.Context) (from, to segments.Place, err error) {
	if from, err = synced(ctx, d.upkeep); err == nil {
		to, err = scanPlace(d.upkeep.QueryRowContext(ctx, endSQL))
	}
	if err != nil || from == to {
		return from, to, err
	}
	numbers, err := integers(ctx, d.upkeep, segmentsSQL, from.Segment, to.Segment)
	for _, n := range numbers {
		if err == nil {
			err = d.syncSegment(ctx, n)
		}
	}
	return from, to, err
}

// segmentsSQL finds the segments of a range.
const segmentsSQL = "SELECT number FROM segments WHERE number BETWEEN ? AND ?"

// syncSegment fsyncs a segment, unless a Delete has removed it meanwhile.
func (d *Database) syncSegment(ctx context.Context, n int64) error {
	var lookErr error
	err := d.flusher.sync(func() error {
		err := d.dir.Sync(n)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrClosed) {
			var held []int64
			if held, lookErr = integers(ctx, d.upkeep, segmentsSQL, n, n); lookErr != nil || len(held) == 0 {
				return nil
			}
		}
		return err
	})
	return errors.Join(lookErr, err)
}

// syncLog fsyncs the write-ahead log. (SQLite holds no lock on it that closing it here would
// release.)
func (d *Database) syncLog() error {
	return d.flusher.sync(func() error {
		if err := segments.SyncFile(d.log); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil // all of it was checkpointed
	})
}

// querier is a *sql.DB or a *sql.Tx.
type querier interface {
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// synced returns the offset up to which payloads are durable.
func synced(ctx context.Context, from querier) (segments.Place, error) {
	return scanPlace(from.QueryRowContext(ctx, `SELECT segment, "offset" FROM synced`))
}

// scanPlace scans a segment and an offset. Without a row it returns the first place.
func scanPlace(row *sql.Row) (segments.Place, error) {
	p := segments.Place{Segment: 1}
	if err := row.Scan(&p.Segment, &p.Offset); err != nil && !errors.Is(err, sql.ErrNoRows) {
		return segments.Place{}, err
	}
	return p, nil
}

// integers returns the rows of a query for one integer.
func integers(ctx context.Context, from querier, query string, args ...any) (all []int64, err error) {
	rows, err := from.QueryContext(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	for rows.Next() {
		var n int64
		if err := rows.Scan(&n); err != nil {
			return nil, err
		}
		all = append(all, n)
	}
	return all, rows.Err()
}
