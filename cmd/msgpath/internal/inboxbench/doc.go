// Package inboxbench benchmarks the inbox of package delivery on SQLite and PostgreSQL. [Baseline] is msgpath bench
// inbox, and [Sustained] is msgpath bench sustained. Both run their scenarios in a fixed order.
//
// Every scenario gets a new database and removes it afterwards. Results have the format of package verdict/inbox,
// not verdict.Record.
//
// The package uses these terms:
//   - An effect is the row that a handler inserts for a message. The table of effects has no unique constraint on
//     the message, so verification finds duplicated effects as well as missing ones.
//   - A receipt is the inbox's record of an accepted message, by which it recognises duplicates.
//   - A control is a simpler implementation of the same work, with which the inbox is compared.
//   - The published benchmarks are those of @nestarc/inbox, an inbox for Node.js. This package uses their parameters.
package inboxbench
