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

// attempt gives the messages of b to the application. It returns the outcomes that are not written
// yet, and whether any message got further.
func (w *workers[Tx]) attempt(ctx context.Context, b batch[Tx]) (rest []Outcome, progress bool) {
	o := w.delivery.options
	share, allowed := o.Batch > 1, overtime
	if share {
		allowed = spell
	}
	h := &hand[Tx]{batch: b, waiting: b.messages, ready: b.jobs}
	began, tried := time.Now(), 0
	for len(h.waiting) > 0 {
		c := &h.waiting[0]
		h.waiting = h.waiting[1:]
		switch {
		case c.Abandoned && c.Attempt > o.Attempts && !w.spares(*c):
			h.outcomes = append(h.outcomes, w.outcome(*c, Dead(fmt.Errorf("the lease expired in the last of %d attempts", c.Attempt-1))))
		case ctx.Err() != nil || tried > 0 && time.Since(began) > allowed:
			h.outcomes = append(h.outcomes, release(*c))
		default:
			tried++
			if w.prepareOne(h, c); !share {
				w.commitReady(ctx, h)
			}
		}
	}
	w.commitReady(ctx, h)
	switch {
	case tried == 0:
	case share: // the time of a commit does not grow with the batch
		w.learn(time.Duration(b.took.Load()) / time.Duration(tried))
	default:
		w.learn(time.Since(began) / time.Duration(tried))
	}
	return h.outcomes, h.progress || slices.ContainsFunc(h.outcomes, advances)
}

// advances reports whether o follows an attempt that counts.
func advances(o Outcome) bool { return o.Action != Release }

// prepareOne does the part of a message's work that needs no transaction.
func (w *workers[Tx]) prepareOne(h *hand[Tx], c *Claimed) {
	// Without the application, the message is only decoded. A goroutine and timers would cost more than that.
	costly := w.costly(c.Topic)
	var e effect[Tx]
	var err error
	if costly {
		e, err = w.prepareWatched(h, *c)
	} else {
		e, err = w.prepareGuarded(w.work, h.took, *c)
	}
	switch {
	case err != nil:
		h.outcomes = append(h.outcomes, w.outcome(*c, err))
	case e == nil:
		h.outcomes = append(h.outcomes, Outcome{ID: c.ID})
	default:
		h.ready = append(h.ready, job[Tx]{c, e, costly})
	}
}

// prepareWatched calls a preparer or publisher of the application, which may be slow or never return.
func (w *workers[Tx]) prepareWatched(h *hand[Tx], c Claimed) (effect[Tx], error) {
	ctx, cancel := context.WithTimeout(w.work, w.delivery.options.Timeout)
	defer cancel()
	defer watch(func(returned <-chan struct{}) { w.relieve(h, returned) })()
	e, err := await(ctx, w.delivery, func() (effect[Tx], error) { return w.prepareGuarded(ctx, h.took, c) })
	if errors.Is(err, errNoAnswer) {
		err = w.abandon(c)
	}
	return e, err
}

// prepareGuarded is prepare under guard.
func (w *workers[Tx]) prepareGuarded(ctx context.Context, took *atomic.Int64, c Claimed) (e effect[Tx], err error) {
	err = w.guard(took, c, func() (err error) {
		e, err = w.prepare(ctx, c)
		return err
	})
	return e, err
}

// abandon logs that the application has not returned from the work on c, and returns the failure.
func (w *workers[Tx]) abandon(c Claimed) error {
	o := w.delivery.options
	w.delivery.log().Error("delivery abandons a handler or publisher that ignores its context", "consumer", o.Consumer,
		"id", c.ID, "topic", c.Topic, "timeout", o.Timeout)
	return &overdue{c.ID, o.Timeout}
}

// guard runs a piece of the application, and returns its panic as an error. It adds its time to took.
func (w *workers[Tx]) guard(took *atomic.Int64, c Claimed, run func() error) (err error) {
	began := time.Now()
	defer func() {
		took.Add(int64(time.Since(began)))
		if p := recover(); p != nil {
			w.delivery.log().Error("delivery's handler panicked", "id", c.ID, "topic", c.Topic, "panic", p, "stack", string(debug.Stack()))
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	return run()
}

// commitReady commits the jobs that are ready.
func (w *workers[Tx]) commitReady(ctx context.Context, h *hand[Tx]) {
	for len(h.ready) > 0 {
		n := len(h.ready)
		if h.apart {
			n = 1
		}
		jobs := h.ready[:n:n]
		h.ready = h.ready[n:]
		w.commit(ctx, h, jobs)
	}
}

// commit runs the effects of jobs in one transaction, which completes their messages. If that fails after an
// effect has run, each job is left to a transaction of its own, and a failure of that one is the message's fault.
// After ctx has ended only costly jobs are committed.
func (w *workers[Tx]) commit(ctx context.Context, h *hand[Tx], jobs []job[Tx]) {
	o := w.delivery.options
	margin, cycles := o.margin(), 0
	for try := 0; ; try++ {
		if ctx.Err() != nil {
			if jobs = h.sift(jobs); len(jobs) == 0 {
				return
			}
		}
		stop := watch(func(returned <-chan struct{}) { w.relieve(h, returned) })
		leave := w.cooldown.enter(ctx)
		t := &transaction[Tx]{workers: w, run: ctx, token: h.token, took: h.took, jobs: jobs, margin: margin, cycles: cycles, began: time.Now()}
		written, err := t.transact()
		begun := int(t.begun.Load())
		if errors.Is(err, ErrGaveWay) {
			w.giveWay(begun, jobs[0].ID, err)
		}
		leave()
		stop()
		hung, isHung := errors.AsType[*overdue](err)
		_, poolFull := errors.AsType[fullPool](err)
		switch gaveWay, late := errors.Is(err, ErrGaveWay), errors.Is(err, errLate); {
		case err == nil:
			if crashpoint.Enabled {
				crashpoint.Pass("delivery.completed")
			}
			w.count(written)
			h.progress = h.progress || slices.ContainsFunc(written, advances)
			h.ready = append(h.ready, t.left...)
			return
		case isHung:
			failed, others := split(jobs, hung.id)
			for _, j := range failed {
				h.outcomes = append(h.outcomes, w.outcome(*j.Claimed, w.abandon(*j.Claimed)))
			}
			h.ready = append(h.ready, h.sift(others)...)
			w.noteRepeats(begun-1, &w.repeats.batch, hung.id, err)
			return
		case len(jobs) > 1 && (begun > 0 || gaveWay):
			if gaveWay {
				w.mu.Lock()
				w.gaveWay = time.Now()
				w.mu.Unlock()
			} else {
				w.noteRepeats(begun, &w.repeats.batch, jobs[0].ID, err)
			}
			h.ready, h.apart = append(h.ready, jobs...), true
			return
		case poolFull: // not limited by maxTries: the time before the next rollback doubles until it exceeds Timeout
			cycles++
		case (gaveWay || late) && try >= maxTries-1:
			// As a postponement it costs no attempt, but shows as stalled if it goes on.
			if n := w.contended.Due(); n > 0 {
				w.delivery.log().Warn("messages go back to the queue, because their transactions keep failing", "consumer", o.Consumer,
					"times", n, "id", jobs[0].ID, "error", err)
			}
			for _, j := range jobs {
				back := w.outcome(*j.Claimed, Later(min(o.Backoff, maxPause), err))
				back.Abandoned = j.Abandoned
				h.outcomes = append(h.outcomes, back)
			}
			w.noteRepeats(prepared(jobs), &w.repeats.unwritten, jobs[0].ID, err)
			return
		case gaveWay:
			_ = lifecycle.Sleep(w.work, rand.N(time.Millisecond<<try))
		case late:
			margin += time.Since(t.began)
		case begun > 0:
			h.outcomes = append(h.outcomes, w.outcome(*jobs[0].Claimed, err))
			return
		default:
			w.delivery.log().Warn("delivery cannot write", "consumer", o.Consumer, "error", err)
			unwritten := slices.Concat(jobs, h.ready)
			w.noteRepeats(prepared(unwritten), &w.repeats.unwritten, jobs[0].ID, err)
			h.giveBack(unwritten)
			h.ready = nil
			h.releaseWaiting()
			return
		}
	}
}

// giveWay notes that a transaction has given way to another after some of its handlers had begun. If the cause is a full
// pool, it starts the cooldown.
func (w *workers[Tx]) giveWay(begun int, id int64, err error) {
	if _, ok := errors.AsType[fullPool](err); !ok {
		w.noteRepeats(begun, &w.repeats.conflict, id, err)
		return
	}
	w.noteRepeats(begun, &w.repeats.fullPool, id, err)
	w.cooldown.start(err)
}
