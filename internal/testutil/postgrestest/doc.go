// Package postgrestest gives tests PostgreSQL databases on servers from package pgserver.
//
// [Database] gives a test its own empty database on a server that all tests of the binary share. That server starts
// on first use, and [Main] stops it. [Start] gives a test its own server, which the test may stop, kill and restart.
// Both skip the test if PostgreSQL is not installed, or fail it if MSGPATH_REQUIRE_POSTGRES=1 is set.
//
// [Pooled] puts a PgBouncer in front of a database, on a loopback port and with the same password. It skips the test
// if PgBouncer is not installed, or fails it if MSGPATH_REQUIRE_PGBOUNCER=1 is set.
//
// A [Meter] counts the rows and buffers that the server reads, so that a test can limit a cost without measuring time.
package postgrestest
