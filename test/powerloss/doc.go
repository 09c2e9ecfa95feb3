// Package powerloss has only tests. They check that package delivery keeps its guarantees when the disk loses power or
// fails an operation, on SQLite and on PostgreSQL.
package powerloss
