// Package upkeep marks an archive's upkeep reads, which are the reads that inserts wait for: those for retention, for
// repair and for a node's check of a duplicate. A backend must not queue them behind the queries of clients.
// A second mark asks a backend to recount its rows. The archive's retention asks for that once after the start.
//
// The marks are in the context, so that they pass through every wrapper of a backend.
package upkeep

import "context"

type upkeepKey struct{}

// Mark returns a copy of ctx that marks reads as upkeep.
func Mark(ctx context.Context) context.Context {
	return context.WithValue(ctx, upkeepKey{}, upkeepKey{})
}

// Marked reports whether ctx comes from Mark.
func Marked(ctx context.Context) bool { return ctx.Value(upkeepKey{}) != nil }

type recountKey struct{}

// AskRecount returns a copy of ctx that makes a backend's Size method first check its stored total against its rows,
// and correct the total. Inserts continue during the recount.
func AskRecount(ctx context.Context) context.Context {
	return context.WithValue(ctx, recountKey{}, recountKey{})
}

// RecountAsked reports whether ctx comes from AskRecount.
func RecountAsked(ctx context.Context) bool { return ctx.Value(recountKey{}) != nil }
