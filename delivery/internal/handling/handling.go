package handling

import (
	"context"
	"runtime/pprof"
	"strconv"
	"sync/atomic"
	"time"
)

// Moment is how long a handler may take without a new date for its message. A transaction of its own completes the
// message before the handler runs, but Options.Keep counts from the end.
const Moment = 100 * time.Millisecond

// Transaction is a transaction in which workers run handlers.
type Transaction struct {
	Message   int64                   // id of its first message
	Interrupt context.CancelCauseFunc // ends the context of the handlers, and a moment later the transaction
	Undated   func(error)             // reports that a completed message has kept the date of the handler's start
	Label     string                  // of its goroutines, as the goroutine profile prints it; set by Mark
}

// labelKey is the name of the profiler label. Its values recur, because a continuous profiler keeps a series for
// each. At worst, a handler then gives way together with another.
const labelKey, labelValues = "delivery_handler", 100

// runKey is the name of the profiler label that all goroutines of one Delivery.Run have.
const runKey = "delivery_run"

var marked, runs atomic.Uint32

type key struct{}

type runOf struct{}

// Run returns the context of a new Run's workers, with its profiler label. ctx ends when they have returned.
func Run(ctx context.Context) context.Context {
	ctx = pprof.WithLabels(ctx, pprof.Labels(runKey, strconv.Itoa(int(runs.Add(1)))))
	return context.WithValue(ctx, runOf{}, ctx)
}

// RunOf returns the context of the Run from which ctx descends, or nil.
func RunOf(ctx context.Context) context.Context {
	run, _ := ctx.Value(runOf{}).(context.Context)
	return run
}

// RunLabel returns the label of a Run, as the goroutine profile prints it.
func RunLabel(run context.Context) string { return printed(run, runKey) }

func printed(ctx context.Context, key string) string {
	value, _ := pprof.Label(ctx, key)
	return `"` + key + `":"` + value + `"`
}

// Label returns a context with the profiler label of a new transaction. Handlers must inherit it: pprof.Do and
// tracers replace the labels of a goroutine with those of its context.
func Label(ctx context.Context) context.Context {
	return pprof.WithLabels(ctx, pprof.Labels(labelKey, strconv.Itoa(int(marked.Add(1)%labelValues))))
}

// Mark returns the context with which t is begun. Handlers must not inherit it: a transaction that they
// begin is the application's. Mark also gives the Label of ctx to the calling goroutine, which is to run t and
// nothing else.
func Mark(ctx context.Context, t Transaction) context.Context {
	pprof.SetGoroutineLabels(ctx)
	t.Label = printed(ctx, labelKey)
	return context.WithValue(ctx, key{}, t)
}

// Of returns the mark of ctx, if it has one.
func Of(ctx context.Context) (Transaction, bool) {
	t, ok := ctx.Value(key{}).(Transaction)
	return t, ok
}
