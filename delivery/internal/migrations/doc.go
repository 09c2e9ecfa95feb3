// Package migrations reads the migrations that create the tables of package delivery in an application's
// database. Each database has its own, in the format of goose, in a folder called migrations. The package
// runs no statement, so that a database which applies them itself does not link goose.
//
// The package knows no table but the one in which goose keeps the version of the others.
package migrations
