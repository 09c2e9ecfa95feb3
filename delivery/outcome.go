package delivery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"time"
)

const maxReason = 1000 // bytes of an error that the history keeps

// Values of Outcome.Note. Databases look for the first in Monitor.Attempted.
const (
	notePostponed = "postponed"
	notePublished = "published"
)

// fate is an error that says what becomes of its message.
type fate struct {
	error
	action Action
	after  time.Duration
	note   string // see Outcome.Note
}

func (f *fate) Unwrap() error { return f.error }

// errNoReason stands for the nil that a handler gave to Dead or Later.
var errNoReason = errors.New("no reason was given")

// Dead marks err as permanent: the message becomes a dead letter without further attempts. The result is an
// error even if err is nil.
func Dead(err error) error { return &fate{error: cmp.Or(err, errNoReason), action: Bury} }

// Later marks err as a postponement: the message is retried after the delay, and no attempt is counted.
// The result is an error even if err is nil.
func Later(after time.Duration, err error) error {
	return &fate{error: cmp.Or(err, errNoReason), action: Release, after: after, note: notePostponed}
}

// release returns the outcome of a message that was not attempted.
func release(c Claimed) Outcome { return Outcome{ID: c.ID, Action: Release, Abandoned: c.Abandoned} }

// outcome returns what becomes of a message whose attempt has failed with err.
func (w *workers[Tx]) outcome(c Claimed, err error) Outcome {
	o := w.delivery.options
	result := Outcome{ID: c.ID, Action: Retry, After: backoff(o.Backoff, c.Attempt), Reason: reason(err)}
	if f, ok := errors.AsType[*fate](err); ok {
		result.Action, result.After, result.Note = f.action, f.after, f.note
	}
	if result.Action == Retry && c.Attempt >= o.Attempts && !errors.Is(err, errUnconfirmed) {
		result.Action = Bury
		if w.spares(c) {
			result.Action, result.Note = Release, notePostponed
		}
	}
	level, failures := slog.LevelDebug, 1
	switch {
	case result.Action == Bury:
		level = slog.LevelError
	case result.Action == Retry && !errors.Is(err, errUnconfirmed):
		if n := w.failing.Due(); n > 0 { // one line for all failures since the last
			level, failures = slog.LevelWarn, n
		}
	}
	w.delivery.log().Log(context.Background(), level, "message was not delivered", "consumer", o.Consumer,
		"id", c.ID, "topic", c.Topic, "attempt", c.Attempt, "dead", result.Action == Bury, "failures", failures, "error", err)
	return result
}

// backoff returns how long to wait after a failed attempt: between half and all of base, doubled
// with each attempt.
func backoff(base time.Duration, attempt int) time.Duration {
	d := min(base, MaxBackoff)
	for range attempt - 1 {
		if d = min(2*d, MaxBackoff); d == MaxBackoff {
			break
		}
	}
	return d/2 + rand.N(d/2+1)
}

// reason returns the beginning of an error's text, as every database can store it.
func reason(err error) string {
	text := fmt.Sprint(err) // which survives a panic of err.Error
	text = text[:min(len(text), maxReason)]
	return strings.ReplaceAll(strings.ToValidUTF8(text, "\uFFFD"), "\x00", "\uFFFD")
}

// count adds written outcomes to the statistics.
func (w *workers[Tx]) count(outcomes []Outcome) {
	s := &w.delivery.stats
	for _, o := range outcomes {
		switch o.Action {
		case Done:
			s.completed.Add(1)
			w.progressed.Store(true)
		case Retry:
			if o.Reason != errUnconfirmed.Error() {
				s.failed.Add(1)
			}
		case Bury:
			s.failed.Add(1)
			s.buried.Add(1)
		case Release:
		}
	}
}
