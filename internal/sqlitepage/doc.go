// Package sqlitepage has the page size of an SQLite archive in memory. The archive sets it, and the
// benchmark maps memory for such pages before it measures.
package sqlitepage
