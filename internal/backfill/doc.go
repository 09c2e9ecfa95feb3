// Package backfill keeps the history that store sync fetches away from live subscribers. A new or restored node
// fetches so much that it would fill their queues, which would then drop live messages.
package backfill
