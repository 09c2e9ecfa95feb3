// Package inbox holds the results of the two benchmarks of package delivery: [Baseline] for msgpath bench
// inbox, and [Sustained] for msgpath bench sustained.
//
// Both use the JSON fields of the published benchmarks of @nestarc/inbox, a transactional inbox for Node.js,
// so [Read] accepts that project's files too. A figure that was not measured, or does not apply to a database, is
// absent and never 0. A receipt is the record that the inbox keeps for each accepted message.
//
// The package measures nothing, needs no database, and starts no goroutine.
package inbox
