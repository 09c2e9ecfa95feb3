// Package sqlite replaces github.com/glebarez/go-sqlite, a fork of modernc.org/sqlite, with the
// original, so that a program registers the driver "sqlite" only once.
package sqlite

import "modernc.org/sqlite"

// Error is the only name that GORM's dialector uses.
type Error = sqlite.Error
