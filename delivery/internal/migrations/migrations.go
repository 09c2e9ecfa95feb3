package migrations

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
)

// VersionTable is the table in which goose keeps the schema version.
const VersionTable = "delivery_version"

// VersionSQL is the query for the schema version.
const VersionSQL = "SELECT coalesce(max(version_id), 0) FROM " + VersionTable

// ErrLater is wrapped by the error for tables that a later release has migrated.
var ErrLater = errors.New("use a later program")

// Later returns the error for tables whose version is above latest, the highest that this program knows.
func Later(version, latest int64) error {
	return fmt.Errorf("the tables have version %d, this program knows %d: %w", version, latest, ErrLater)
}

// None is the version of a database without VersionTable.
const None int64 = -1

// SQL returns the statements of all migrations in files. They also create and fill VersionTable, so that goose sees
// the migrations as applied. columns are the column definitions of VersionTable in the database's dialect.
func SQL(files fs.FS, columns string) string {
	text, _ := Between(files, columns, None, Latest(files)) // fails only for a version above the latest, and None is not
	return text
}

// Latest returns the schema version that a database has once all migrations in files are applied.
func Latest(files fs.FS) int64 { return int64(len(fileNames(files))) }

func fileNames(files fs.FS) []string {
	names, _ := fs.Glob(files, "migrations/*.sql") // fails only for a malformed pattern
	return names
}

// Between is like SQL, but returns only the statements that bring a database from version to target. The error wraps
// ErrLater if version is above Latest(files).
func Between(files fs.FS, columns string, version, target int64) (string, error) {
	var text strings.Builder
	recordApplied := func(version int) {
		fmt.Fprintf(&text, "INSERT INTO %s (version_id, is_applied) VALUES (%d, TRUE);\n", VersionTable, version)
	}
	if version == None {
		fmt.Fprintf(&text, "CREATE TABLE %s (\n%s\n);\n", VersionTable, columns)
		recordApplied(0)
	}
	names := fileNames(files)
	if latest := int64(len(names)); version > latest {
		return "", Later(version, latest)
	}
	for i, name := range names {
		if int64(i) < version || int64(i) >= target {
			continue
		}
		file, _ := fs.ReadFile(files, name) // the files are embedded, so reading does not fail
		for line := range strings.Lines(string(file)) {
			if !strings.HasPrefix(line, "-- +goose") {
				text.WriteString(line)
			}
		}
		recordApplied(i + 1)
	}
	return text.String(), nil
}
