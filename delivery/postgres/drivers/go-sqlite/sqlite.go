package sqlite

import "modernc.org/sqlite"

// Error is the only name of this package that GORM's dialector, github.com/glebarez/sqlite, uses.
type Error = sqlite.Error
