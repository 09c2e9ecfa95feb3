// Package migrations creates the tables of package delivery in an application's database, and
// brings older ones up to date. Each database has its own migrations, as goose reads them, in a
// folder called migrations.
//
// The package knows no table but the one in which goose keeps the version of the others.
package migrations
