package sqlite

import (
	"context"
	"embed"
	"fmt"
	"io/fs"

	"github.com/pressly/goose/v3"
)

// The schema versions that Open accepts.
const (
	oldestSchema = 4
	latestSchema = 5
)

const versionSQL = "SELECT max(version_id) FROM goose_db_version"

//go:embed migrations/*.sql
var migrations embed.FS

// checkVersion refuses a schema that this program cannot use. Version 0 is a new database.
func checkVersion(version int64, readOnly bool) error {
	var remedy string
	switch {
	case version == 0, version == latestSchema:
		return nil
	case version > latestSchema:
		remedy = "use the newer release that wrote the file"
	case version < oldestSchema:
		remedy = "move the file away, or use the program that made it"
	case readOnly:
		remedy = "start a node on the file once to migrate it"
	default:
		return nil
	}
	return fmt.Errorf("its tables have version %d, this program has version %d: %s", version, latestSchema, remedy)
}

// probeVersion calls checkVersion before any connection can write: even an idle writer sets the
// journal mode and checkpoints the WAL when it closes. A version that cannot be read is left to migrate.
func probeVersion(ctx context.Context, file string, readOnly bool) error {
	db, err := readOnlyPool(file)
	if err != nil {
		return err
	}
	defer func() { _ = db.Close() }() // read-only
	var version int64
	if db.QueryRowContext(ctx, versionSQL).Scan(&version) != nil {
		return nil
	}
	return checkVersion(version, readOnly)
}

// migrate creates the tables of a new database and upgrades those of an earlier release. With
// Options.ReadOnly, both cases are errors.
func (d *Database) migrate(ctx context.Context) error {
	files, err := fs.Sub(migrations, "migrations")
	if err != nil {
		return err
	}
	p, err := goose.NewProvider(goose.DialectSQLite3, d.writer, files,
		goose.WithDisableGlobalRegistry(true), goose.WithLogger(goose.NopLogger()))
	if err != nil {
		return err
	}
	for range 5 { // a step fails if another process has just done it
		var version int64
		if version, _, err = p.GetVersions(ctx); err != nil {
			continue
		}
		if err := checkVersion(version, d.options.ReadOnly); err != nil || d.options.ReadOnly {
			return err
		}
		if version == 4 {
			if err := d.migrateV4(ctx); err != nil {
				return fmt.Errorf("migrate from version 4: %w", withRemedy(err))
			}
		}
		if _, err = p.Up(ctx); err == nil {
			return nil
		}
	}
	return fmt.Errorf("create tables: %w", err)
}
