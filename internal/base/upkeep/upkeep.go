// Package upkeep passes a request to an archive's backend in a context, so that it gets through every wrapper of the
// backend.
//
// [Mark] flags a read as upkeep, which means that inserts are waiting for it. Such reads serve retention, repair and a
// node's check of a duplicate. A backend must not queue them behind the queries of clients.
package upkeep

import "context"

type upkeepKey struct{}

// Mark returns a copy of ctx that tells a backend not to queue a read behind the queries of clients.
func Mark(ctx context.Context) context.Context {
	return context.WithValue(ctx, upkeepKey{}, upkeepKey{})
}

// Marked reports whether ctx comes from Mark.
func Marked(ctx context.Context) bool { return ctx.Value(upkeepKey{}) != nil }
