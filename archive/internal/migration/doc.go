// Package migration verifies and checksums the rows of archives that were written without row
// checksums, for the SQLite and PostgreSQL backends.
//
// A checksum computed during a migration would vouch for whatever the disk returned, so each row is
// first compared with its message hash. The hash covers both topics, the timestamp, meta and the
// payload. Nothing can verify an old row's version, ephemeral flag or rate limit proof.
package migration
