package sqlite

import "modernc.org/sqlite"

// Error is the only name that GORM's dialector uses.
type Error = sqlite.Error
