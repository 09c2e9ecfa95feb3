package migrations

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
)

// VersionTable is the table in which goose keeps the version of the others.
const VersionTable = "delivery_version"

// ErrLater is wrapped by the error for tables of a later program.
var ErrLater = errors.New("use a later program")

// Later returns the error for tables of a version after the latest.
func Later(version, latest int64) error {
	return fmt.Errorf("the tables have version %d, this program knows %d: %w", version, latest, ErrLater)
}

// None is the version of a database without VersionTable.
const None int64 = -1

// SQL returns the statements of all migrations in files, after which goose finds nothing to do. columns are
// those of VersionTable in the database's dialect.
func SQL(files fs.FS, columns string) string {
	text, _ := After(files, columns, None) // its error is of a later version
	return text
}

// After is SQL for a database that has version already. The error wraps ErrLater if that is more than files have.
func After(files fs.FS, columns string, version int64) (string, error) {
	var text strings.Builder
	applied := func(version int) {
		fmt.Fprintf(&text, "INSERT INTO %s (version_id, is_applied) VALUES (%d, TRUE);\n", VersionTable, version)
	}
	if version == None {
		fmt.Fprintf(&text, "CREATE TABLE %s (\n%s\n);\n", VersionTable, columns)
		applied(0)
	}
	names, _ := fs.Glob(files, "migrations/*.sql") // its error is of the pattern
	if latest := int64(len(names)); version > latest {
		return "", Later(version, latest)
	}
	for i, name := range names {
		if int64(i) < version {
			continue
		}
		file, _ := fs.ReadFile(files, name) // is embedded
		for line := range strings.Lines(string(file)) {
			if !strings.HasPrefix(line, "-- +goose") {
				text.WriteString(line)
			}
		}
		applied(i + 1)
	}
	return text.String(), nil
}
