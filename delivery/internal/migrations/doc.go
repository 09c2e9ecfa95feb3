// Package migrations reads the migrations that create the tables of package delivery in an application's
// database. Each database package has its own migrations, in the format of goose, in a folder called migrations. This
// package runs no statement, so that a database package that applies the migrations itself does not link goose.
//
// The only table that this package knows is the one in which goose keeps the schema version.
package migrations
