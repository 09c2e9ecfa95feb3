package migrations

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/pressly/goose/v3"
)

// VersionTable is the table in which goose keeps the version of the others.
const VersionTable = "delivery_version"

// ErrLater is wrapped by the error for tables of a later program.
var ErrLater = errors.New("use a later program")

// Up runs the migrations that db lacks. The error wraps ErrLater if db has more than files.
func Up(ctx context.Context, dialect goose.Dialect, db *sql.DB, files fs.FS) error {
	folder, err := fs.Sub(files, "migrations")
	if err != nil {
		return err
	}
	p, err := goose.NewProvider(dialect, db, folder, goose.WithTableName(VersionTable),
		goose.WithDisableGlobalRegistry(true), goose.WithLogger(goose.NopLogger()))
	if err != nil {
		return err
	}
	version, latest, err := p.GetVersions(ctx)
	if err != nil {
		return err
	}
	if version > latest {
		return later(version, latest)
	}
	_, err = p.Up(ctx)
	return err
}

func later(version, latest int64) error {
	return fmt.Errorf("the tables have version %d, this program knows %d: %w", version, latest, ErrLater)
}

// None is the version of a database without VersionTable.
const None int64 = -1

// SQL returns the statements of all migrations in files, after which Up finds nothing to do. columns are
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
		return "", later(version, latest)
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
