// Package postgrestest gives tests PostgreSQL databases on servers from package pgserver.
//
// [Database] gives a test an empty database of its own on the one server of its
// test binary, which starts when the first test asks and ends with [Main]. [Start]
// gives a test a server of its own, to stop, kill and start. Both skip the test
// where there is no PostgreSQL, and with MSGPATH_REQUIRE_POSTGRES=1 they fail it.
//
// [Pooled] puts a PgBouncer before a database, on a loopback port with the same password. Its
// variable is MSGPATH_REQUIRE_PGBOUNCER.
package postgrestest
