// Package migration verifies and checksums the rows of archives that were written without row
// checksums, for the SQLite and PostgreSQL backends.
//
// A checksum computed from a row that is already damaged would make the damage look valid. So the migration first
// recomputes each row's message hash and compares it with the stored one. The hash covers the pubsub and content
// topics, the timestamp, meta and the payload. Nothing can verify an old row's version, ephemeral flag or rate
// limit proof.
package migration
