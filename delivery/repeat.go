package delivery

import (
	"context"
	"log/slog"

	"github.com/msgpath/msgpath/internal/base/lifecycle"
)

// repeatCause is why handlers or preparers run again although their attempts have not failed.
type repeatCause struct {
	text    string
	warning lifecycle.Warning
}

// repeatCauses has one repeatCause for each cause. Each has its own rate limit for warnings, so that a frequent cause
// does not hide a rare one.
type repeatCauses struct {
	fullPool, txConflict, sharedTxFailed, released repeatCause
}

func newRepeatCauses() *repeatCauses {
	return &repeatCauses{
		fullPool: repeatCause{
			text: "the pool is full: read through the handler's transaction, or enlarge the pool",
		},
		txConflict:     repeatCause{text: "a deadlock or a serialization failure"},
		sharedTxFailed: repeatCause{text: "a shared transaction has failed"},
		released:       repeatCause{text: "a prepared message has gone back to the queue"},
	}
}

// noteRepeats counts and logs that n calls of handlers or preparers will be repeated. It logs id and err too.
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
