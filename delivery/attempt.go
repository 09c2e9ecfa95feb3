package delivery

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"time"

	"github.com/msgpath/msgpath/internal/crashpoint"
	"github.com/msgpath/msgpath/internal/lifecycle"
)

// maxTries is how often in a row a worker begins a transaction that gives way. The pauses between double
// from a millisecond, and after the last the message goes back to the queue.
const maxTries = 8

// errLate ends a transaction that took so long to begin that its handler would not have the whole Timeout.
var errLate = errors.New("the transaction began too late")

// job is a message that is prepared, and has something to write.
type job[Tx any] struct {
	Claimed
	effect effect[Tx]
}

// attempt gives the messages of b to the application. It returns the outcomes that are not written
// yet, and whether any message got further.
func (w *workers[Tx]) attempt(ctx context.Context, b batch) (rest []Outcome, progress bool) {
	o := w.delivery.options
	share, allowed := o.Batch > 1, overtime
	if share {
		allowed = spell
	}
	var jobs []job[Tx]
	commit := func() (reached bool) {
		left, wrote, reached := w.commit(ctx, b, jobs)
		rest, progress, jobs = append(rest, left...), progress || wrote, nil
		return reached
	}
	began, tried, reached := time.Now(), 0, true
	for _, c := range b.messages {
		if c.Abandoned && c.Attempt > o.Attempts && !w.spares(c) {
			rest = append(rest, Outcome{ID: c.ID, Action: Bury, Reason: fmt.Sprintf("the lease expired in the last of %d attempts", c.Attempt-1)})
			continue
		}
		if ctx.Err() != nil || !reached || tried > 0 && time.Since(began) > allowed {
			rest = append(rest, release(c))
			continue
		}
		tried++
		switch effect, err := w.prepareOne(b, c); {
		case err != nil:
			rest = append(rest, w.outcome(c, err))
		case effect == nil:
			rest = append(rest, Outcome{ID: c.ID})
		default:
			if jobs = append(jobs, job[Tx]{c, effect}); !share {
				reached = commit()
			}
		}
	}
	if len(jobs) > 0 {
		commit()
	}
	switch {
	case tried == 0:
	case share: // the time of a commit does not grow with the batch
		w.learn(time.Duration(b.took.Load()) / time.Duration(tried))
	default:
		w.learn(time.Since(began) / time.Duration(tried))
	}
	return rest, progress || slices.ContainsFunc(rest, advances)
}

// advances reports whether o follows an attempt that counts.
func advances(o Outcome) bool { return o.Action != Release }

// prepareOne does the part of a message's work that needs no transaction.
func (w *workers[Tx]) prepareOne(b batch, c Claimed) (effect[Tx], error) {
	ctx, cancel := context.WithTimeout(w.work, w.delivery.options.Timeout)
	defer cancel()
	e, err := await(ctx, w.delivery, func() (e effect[Tx], err error) {
		err = w.guard(b, c, func() (err error) {
			e, err = w.prepare(ctx, c)
			return err
		})
		return e, err
	})
	if errors.Is(err, errNoAnswer) {
		err = w.abandon(c)
	}
	return e, err
}

// abandon logs that the application has not returned from the work on c, and returns the failure.
func (w *workers[Tx]) abandon(c Claimed) error {
	o := w.delivery.options
	o.Logger.Error("delivery abandons a handler or publisher that ignores its context", "consumer", o.Consumer,
		"id", c.ID, "topic", c.Topic, "timeout", o.Timeout)
	return &overdue{c.ID, o.Timeout}
}

// guard runs a piece of the application, and returns its panic as an error.
func (w *workers[Tx]) guard(b batch, c Claimed, run func() error) (err error) {
	began := time.Now()
	defer func() {
		b.took.Add(int64(time.Since(began)))
		if p := recover(); p != nil {
			w.delivery.options.Logger.Error("delivery's handler panicked", "id", c.ID, "topic", c.Topic, "panic", p, "stack", string(debug.Stack()))
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	return run()
}

// commit runs the effects of jobs in one transaction, which completes their messages. If that fails after an
// effect has run, each job has a transaction of its own, and a failure of that one is the message's fault.
// It returns the outcomes that are not written, whether others are, and whether the database was reached.
func (w *workers[Tx]) commit(ctx context.Context, b batch, jobs []job[Tx]) (rest []Outcome, wrote, reached bool) {
	o := w.delivery.options
	giveBack := func(after time.Duration) []Outcome {
		for _, j := range jobs {
			back := release(j.Claimed)
			back.After = after
			rest = append(rest, back)
		}
		return rest
	}
	margin := o.margin()
	for try := 0; ctx.Err() == nil; try++ {
		began := time.Now()
		written, ran, err := w.transact(ctx, b, jobs, margin)
		hung, isHung := errors.AsType[*overdue](err)
		switch gaveWay := errors.Is(err, ErrGaveWay); {
		case err == nil:
			if crashpoint.Enabled {
				crashpoint.Pass("delivery.completed")
			}
			w.count(written)
			return nil, slices.ContainsFunc(written, advances), true
		case isHung:
			i := slices.IndexFunc(jobs, func(j job[Tx]) bool { return j.ID == hung.id })
			failure := w.outcome(jobs[i].Claimed, w.abandon(jobs[i].Claimed))
			jobs = slices.Delete(slices.Clone(jobs), i, i+1)
			return append(giveBack(0), failure), false, true
		case len(jobs) > 1 && (ran || gaveWay):
			if gaveWay {
				w.mu.Lock()
				w.gaveWay = time.Now()
				w.mu.Unlock()
			}
			return w.commitEach(ctx, b, jobs)
		case (gaveWay || errors.Is(err, errLate)) && try == maxTries-1:
			o.Logger.Debug("message goes back to the queue", "consumer", o.Consumer, "id", jobs[0].ID, "error", err)
			return giveBack(min(o.Backoff, maxPause)), false, true
		case gaveWay:
			_ = lifecycle.Sleep(ctx, rand.N(time.Millisecond<<try))
		case errors.Is(err, errLate):
			margin += time.Since(began)
		case ran:
			return []Outcome{w.outcome(jobs[0].Claimed, err)}, false, true
		default:
			o.Logger.Warn("delivery cannot write", "consumer", o.Consumer, "error", err)
			return giveBack(0), false, false
		}
	}
	return giveBack(0), false, true
}

// commitEach is commit with a transaction for each job.
func (w *workers[Tx]) commitEach(ctx context.Context, b batch, jobs []job[Tx]) (rest []Outcome, wrote, reached bool) {
	reached = true
	for i, j := range jobs {
		if !reached {
			rest = append(rest, release(j.Claimed))
			continue
		}
		left, written, ok := w.commit(ctx, b, jobs[i:i+1])
		rest, wrote, reached = append(rest, left...), wrote || written, ok
	}
	return rest, wrote, reached
}

// transact is one transaction of commit, which may last for Timeout and margin. It returns the outcomes that
// it has written, and whether an effect has run. After the end of run it begins no further effect.
func (w *workers[Tx]) transact(run context.Context, b batch, jobs []job[Tx], margin time.Duration) (written []Outcome, ran bool, err error) {
	d, o := w.delivery, w.delivery.options
	began := time.Now()
	limited, cancel := context.WithTimeout(w.work, o.Timeout+margin)
	defer cancel()
	ctx, end := context.WithCancelCause(limited)
	defer end(nil)
	var entered atomic.Bool
	apply := func(j job[Tx], tx Tx) error {
		if time.Since(began) > margin-o.grace() {
			return errLate
		}
		entered.Store(true)
		handler, cancel := context.WithTimeout(ctx, o.Timeout)
		defer cancel()
		defer time.AfterFunc(o.Timeout+o.grace(), func() { end(&overdue{j.ID, o.Timeout}) }).Stop()
		return w.guard(b, j.Claimed, func() error { return j.effect(handler, tx) })
	}
	written, err = await(ctx, d, func() ([]Outcome, error) {
		if db, ok := d.db.(Completer[Tx]); ok && len(jobs) == 1 {
			return w.complete(ctx, db, b.token, jobs[0], apply)
		}
		return w.share(ctx, run, b.token, jobs, apply)
	})
	if hung, ok := errors.AsType[*overdue](context.Cause(ctx)); ok && err != nil {
		err = hung
	}
	return written, entered.Load(), err
}

// complete applies one job in a transaction of a Completer.
func (w *workers[Tx]) complete(ctx context.Context, db Completer[Tx], token int64, j job[Tx], apply func(job[Tx], Tx) error) (written []Outcome, err error) {
	var failure error
	err = db.TransactMessage(ctx, token, j.ID, func(tx Tx) error {
		if failure = apply(j, tx); failure == nil {
			written = []Outcome{{ID: j.ID}}
		}
		if crashpoint.Enabled {
			crashpoint.Pass("delivery.handled")
		}
		return failure
	})
	if failure != nil && !errors.Is(err, ErrGaveWay) {
		err = failure // as the handler has put it, for the history
	}
	return written, err
}

// share applies jobs in one transaction, each within a savepoint, and writes what became of them.
func (w *workers[Tx]) share(ctx, run context.Context, token int64, jobs []job[Tx], apply func(job[Tx], Tx) error) (written []Outcome, err error) {
	db := w.delivery.db
	ids := make([]int64, len(jobs))
	for i, j := range jobs {
		ids[i] = j.ID
	}
	err = db.Transact(ctx, func(tx Tx) error {
		held, err := db.Hold(ctx, tx, token, ids)
		if err != nil {
			return err
		}
		slices.Sort(held)
		began, ran := time.Now(), false
		for _, j := range jobs {
			if _, mine := slices.BinarySearch(held, j.ID); !mine {
				continue // its lease has expired, and it is another worker's
			}
			if run.Err() != nil || ran && time.Since(began) > spell {
				written = append(written, release(j.Claimed))
				continue
			}
			switch err := db.Savepoint(ctx, tx, func(tx Tx) error { return apply(j, tx) }); {
			case ctx.Err() != nil:
				return errors.Join(err, ctx.Err())
			case err == nil:
				written = append(written, Outcome{ID: j.ID})
			case errors.Is(err, errLate) && ran:
				written = append(written, release(j.Claimed))
			case errors.Is(err, errLate), errors.Is(err, ErrGaveWay):
				return err
			default:
				written = append(written, w.outcome(j.Claimed, err))
			}
			ran = true
		}
		if crashpoint.Enabled && ran {
			crashpoint.Pass("delivery.handled")
		}
		return db.Settle(ctx, tx, token, written)
	})
	return written, err
}
