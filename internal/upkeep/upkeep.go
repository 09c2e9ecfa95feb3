// Package upkeep passes two requests to an archive's backend in a context, so that they get through every wrapper
// of the backend.
//
// [Mark] flags a read as upkeep, which means that inserts are waiting for it. Such reads serve retention, repair and a
// node's check of a duplicate. A backend must not queue them behind the queries of clients.
//
// [AskRecount] asks a backend to recount its rows. The archive's retention does that once after the archive starts.
package upkeep

import "context"

type upkeepKey struct{}

// Mark returns a copy of ctx that tells a backend not to queue a read behind the queries of clients.
func Mark(ctx context.Context) context.Context {
	return context.WithValue(ctx, upkeepKey{}, upkeepKey{})
}

// Marked reports whether ctx comes from Mark.
func Marked(ctx context.Context) bool { return ctx.Value(upkeepKey{}) != nil }

type recountKey struct{}

// AskRecount returns a copy of ctx that makes a backend's Size method first recount its rows, and correct the running
// total that it has stored. Inserts continue during the recount.
func AskRecount(ctx context.Context) context.Context {
	return context.WithValue(ctx, recountKey{}, recountKey{})
}

// RecountAsked reports whether ctx comes from AskRecount.
func RecountAsked(ctx context.Context) bool { return ctx.Value(recountKey{}) != nil }
