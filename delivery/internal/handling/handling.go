package handling

import (
	"context"
	"time"
)

// Moment is how long a handler may take without a new date for its message. A transaction of its own completes the
// message before the handler runs, but Options.Keep counts from the end.
const Moment = 100 * time.Millisecond

// Transaction is a transaction in which workers run handlers.
type Transaction struct {
	Message   int64                   // id of its first message
	Interrupt context.CancelCauseFunc // ends the context of the handlers, and a moment later the transaction
}

type key struct{}

// Mark returns the context with which t is begun. Handlers must not inherit it: a transaction that they
// begin is the application's.
func Mark(ctx context.Context, t Transaction) context.Context {
	return context.WithValue(ctx, key{}, t)
}

// Of returns the mark of ctx, if it has one.
func Of(ctx context.Context) (Transaction, bool) {
	t, ok := ctx.Value(key{}).(Transaction)
	return t, ok
}
