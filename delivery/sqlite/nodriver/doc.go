// Package nodriver is package sqlite without the import of a driver. It is for a program that already registers a
// driver named "sqlite", as github.com/glebarez/sqlite does for GORM. database/sql panics if a name is registered
// twice.
//
//	d, err := delivery.New(nodriver.New(db), delivery.Options{Consumer: "billing"})
//
// The tables and the rules are those of package sqlite. The driver needs SQLite 3.42 or later.
//
// # Limits
//
// Only with the driver modernc.org/sqlite can this package block a premature commit. With another driver, nothing
// enforces these two rules: a handler must not commit, and it must return the error of a failed statement. After such a
// failure SQLite may have rolled the transaction back, and would then commit each further statement by itself.
//
// Packages node and archive/sqlite register modernc.org/sqlite too. To use them beside
// github.com/glebarez/sqlite, copy msgpath's directory delivery/postgres/drivers/go-sqlite into your module
// and add this to go.mod:
//
//	replace github.com/glebarez/go-sqlite => ./go-sqlite
package nodriver
