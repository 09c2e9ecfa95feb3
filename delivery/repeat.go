package delivery

import (
	"context"
	"log/slog"

	"github.com/msgpath/msgpath/internal/lifecycle"
)

// repeatCause is why handlers or preparers run again although their attempts have not failed.
type repeatCause struct {
	text    string
	warning lifecycle.Warning
}

// repeatCauses limit their log lines separately, so that a frequent cause does not hide a rare one.
type repeatCauses struct {
	fullPool, conflict, batch, unwritten repeatCause
}

func newRepeatCauses() *repeatCauses {
	return &repeatCauses{
		fullPool:  repeatCause{text: "the pool is full: read through the handler's transaction, or enlarge the pool"},
		conflict:  repeatCause{text: "a deadlock or a serialization failure"},
		batch:     repeatCause{text: "a shared transaction has failed"},
		unwritten: repeatCause{text: "a prepared message has gone back to the queue"},
	}
}

// noteRepeats counts and logs that n calls of the application will be repeated because of err.
func (w *workers[Tx]) noteRepeats(n int, cause *repeatCause, id int64, err error) {
	if n <= 0 {
		return
	}
	d := w.delivery
	d.stats.repeated.Add(uint64(n))
	level := slog.LevelDebug
	if due := cause.warning.DueAfter(n); due > 0 { // one warning covers all repeats since the previous one
		level, n = slog.LevelWarn, due
	}
	d.log().Log(context.Background(), level, "handlers run again without a failed attempt", "consumer", d.options.Consumer,
		"cause", cause.text, "calls", n, "id", id, "error", err)
}

// countPreparedByApp returns for how many of jobs the application's Preparer has run.
func countPreparedByApp[Tx any](jobs []job[Tx]) (n int) {
	for _, j := range jobs {
		if j.preparedByApp {
			n++
		}
	}
	return n
}
