// Package migrations reads the migrations that create the tables of package delivery in an application's
// database. Packages sqlite and postgres each have their own, in the format of the migration tool goose, in a folder
// called migrations. This package runs no statement, so a package that applies them itself need not link goose.
//
// The only table that this package knows is the one in which goose keeps the schema version.
package migrations
