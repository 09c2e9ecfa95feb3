// Package migrations has the SQL files that create and update the tables of package delivery in SQLite.
// Programs seldom need it: Delivery.Migrate applies them, and Database.SQL returns them as one script.
package migrations

import "embed"

// Files are the migrations, in the format of goose.
//
//go:embed *.sql
var Files embed.FS
