// Package sqlitepage defines the page size of an in-memory SQLite archive. The archive sets this size, and the
// benchmark maps memory for such pages before it measures.
package sqlitepage
