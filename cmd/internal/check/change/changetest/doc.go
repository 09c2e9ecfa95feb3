// Package changetest builds a [change.Change] from a txtar archive, for tests.
package changetest
