// Package upkeep marks the reads of an archive that inserts wait for: those for retention, for repair and
// for a node's check of a duplicate. A backend must not queue them behind the queries of clients.
//
// The mark is in the context, so that it passes through every wrapper of a backend.
package upkeep

import "context"

type key struct{}

// Mark returns ctx with the mark.
func Mark(ctx context.Context) context.Context { return context.WithValue(ctx, key{}, key{}) }

// Marked reports whether ctx has the mark.
func Marked(ctx context.Context) bool { return ctx.Value(key{}) != nil }
