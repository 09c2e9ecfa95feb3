// Package sqlitepage defines the page size of an in-memory SQLite archive, which two packages need. archive/sqlite
// configures its database with this size, and bench reserves memory for pages of this size before it measures.
package sqlitepage
