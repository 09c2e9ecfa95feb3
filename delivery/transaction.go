package delivery

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/msgpath/msgpath/delivery/internal/handling"
	"github.com/msgpath/msgpath/internal/crashpoint"
	"github.com/msgpath/msgpath/internal/lifecycle"
)

const (
	// reaction is how long an interrupted handler may take to return before its transaction is rolled back.
	reaction = 100 * time.Millisecond

	// respite bounds how long its worker rests afterwards. The application's requests have piled up, and would
	// deadlock the next try too. So the more often handlers give way, the fewer run at once.
	respite = 500 * time.Millisecond
)

// errLate ends a transaction that took so long to begin that its handler would not have the whole Timeout.
var errLate = errors.New("the transaction began too late")

// transaction is one try to commit jobs. It may last for Timeout and margin.
type transaction[Tx any] struct {
	*workers[Tx]
	run    context.Context // after its end only costly jobs begin
	token  int64
	took   *atomic.Int64
	jobs   []job[Tx]
	began  time.Time
	margin time.Duration

	ran     atomic.Bool  // an effect has begun
	running atomic.Int64 // id of the message whose effect is at work, or 0
	left    []job[Tx]    // costly jobs for which there was no time; valid after a commit
}

// transact returns the outcomes that the transaction has written. When wanted ends, it is rolled back, but
// its handler has until the Timeout to return: no message is handled twice at once before that.
func (t *transaction[Tx]) transact(wanted context.Context) (written []Outcome, err error) {
	d, o := t.delivery, t.delivery.options
	limited, cancel := context.WithTimeout(t.work, o.Timeout+t.margin)
	defer cancel()
	patient, giveUp := context.WithCancelCause(limited)
	defer giveUp(nil)
	ctx, rollBack := context.WithCancel(handling.Label(patient))
	defer rollBack()
	defer context.AfterFunc(wanted, rollBack)()
	handlers, interrupt := context.WithCancelCause(ctx)
	defer interrupt(nil)
	apply := func(j job[Tx], tx Tx) error {
		if time.Since(t.began) > t.margin-o.grace() {
			return errLate
		}
		t.ran.Store(true)
		t.running.Store(j.ID)
		defer t.running.Store(0)
		handler, cancel := context.WithTimeout(handlers, o.Timeout)
		defer cancel()
		defer time.AfterFunc(o.Timeout+o.grace(), func() { giveUp(&overdue{j.ID, o.Timeout}) }).Stop()
		return t.guard(t.took, *j.Claimed, func() error { return j.effect(handler, tx) })
	}
	giveWay := func(cause error) {
		interrupt(cause)
		time.AfterFunc(reaction, rollBack)
	}
	written, err = await(patient, d, func() ([]Outcome, error) {
		marked := handling.Mark(ctx, handling.Transaction{Message: t.jobs[0].ID, Interrupt: giveWay, Undated: t.warnUndated})
		if db, ok := d.db.(Completer[Tx]); ok && len(t.jobs) == 1 {
			return t.complete(marked, db, apply)
		}
		return t.share(marked, apply)
	})
	if hung, ok := errors.AsType[*overdue](context.Cause(patient)); ok && err != nil {
		return nil, hung
	}
	if cause := context.Cause(handlers); err != nil && errors.Is(cause, ErrGaveWay) {
		if n := t.interrupted.Due(); n > 0 {
			d.log().Warn("handlers are interrupted and run again: enlarge the pool, or let them read through their transaction",
				"consumer", o.Consumer, "times", n, "id", t.jobs[0].ID, "error", cause)
		}
		_ = lifecycle.Sleep(t.run, rand.N(respite))
		return nil, cause
	}
	return written, err
}

func (t *transaction[Tx]) warnUndated(err error) {
	if n := t.undated.Due(); n > 0 {
		t.delivery.log().Warn("message is completed, but Keep counts from the start of its handler", "consumer", t.delivery.options.Consumer,
			"times", n, "id", t.jobs[0].ID, "error", err)
	}
}

// complete applies the only job in a transaction of a Completer.
func (t *transaction[Tx]) complete(ctx context.Context, db Completer[Tx], apply func(job[Tx], Tx) error) (written []Outcome, err error) {
	var failure error
	j := t.jobs[0]
	err = db.TransactMessage(ctx, t.token, j.ID, func(tx Tx) error {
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

// share applies the jobs in one transaction, each within a savepoint, and writes what became of them.
func (t *transaction[Tx]) share(ctx context.Context, apply func(job[Tx], Tx) error) (written []Outcome, err error) {
	db := t.delivery.db
	ids := make([]int64, len(t.jobs))
	for i, j := range t.jobs {
		ids[i] = j.ID
	}
	skip := func(j job[Tx]) {
		if j.costly {
			t.left = append(t.left, j)
		} else {
			written = append(written, release(*j.Claimed))
		}
	}
	err = db.Transact(ctx, func(tx Tx) error {
		held, err := db.Hold(ctx, tx, t.token, ids)
		if err != nil {
			return err
		}
		slices.Sort(held)
		written = make([]Outcome, 0, len(held))
		began, ran := time.Now(), false
		for _, j := range t.jobs {
			if _, mine := slices.BinarySearch(held, j.ID); !mine {
				continue // its lease has expired, and it is another worker's
			}
			if t.run.Err() != nil && !j.costly || ran && time.Since(began) > spell {
				skip(j)
				continue
			}
			switch err := db.Savepoint(ctx, tx, func(tx Tx) error { return apply(j, tx) }); {
			case ctx.Err() != nil:
				return errors.Join(err, ctx.Err())
			case err == nil:
				written = append(written, Outcome{ID: j.ID})
			case errors.Is(err, errLate) && ran:
				skip(j)
			case errors.Is(err, errLate), errors.Is(err, ErrGaveWay):
				return err
			default:
				written = append(written, t.outcome(*j.Claimed, err))
			}
			ran = true
		}
		if crashpoint.Enabled && ran {
			crashpoint.Pass("delivery.handled")
		}
		return db.Settle(ctx, tx, t.token, written)
	})
	return written, err
}
