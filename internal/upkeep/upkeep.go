// Package upkeep marks the reads of an archive that inserts wait for: those for retention, for repair and
// for a node's check of a duplicate. A backend must not queue them behind the queries of clients.
// A second mark asks a backend to recount its rows, which the retention does once after the start.
//
// The marks are in the context, so that they pass through every wrapper of a backend.
package upkeep

import "context"

type key struct{}

// Mark returns ctx with the mark.
func Mark(ctx context.Context) context.Context { return context.WithValue(ctx, key{}, key{}) }

// Marked reports whether ctx has the mark.
func Marked(ctx context.Context) bool { return ctx.Value(key{}) != nil }

type recountKey struct{}

// AskRecount returns a context with which a backend's Size first checks its stored total against its rows, and
// corrects it. Inserts go on meanwhile.
func AskRecount(ctx context.Context) context.Context {
	return context.WithValue(ctx, recountKey{}, recountKey{})
}

// RecountAsked reports whether ctx comes from AskRecount.
func RecountAsked(ctx context.Context) bool { return ctx.Value(recountKey{}) != nil }
