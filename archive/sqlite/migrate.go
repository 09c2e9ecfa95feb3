package sqlite

import (
	"context"
	"database/sql"
	"embed"
	"fmt"
	"io/fs"
	"time"

	"github.com/pressly/goose/v3"

	"github.com/msgpath/msgpath/archive"
)

// Schema versions. Open accepts minSchema to latestSchema.
const (
	minSchema         = 4
	minReadOnlySchema = 5 // the oldest that ReadOnly accepts; later migrations do not change rows
	topicIndexSchema  = 6 // the first with the index by content topic
	latestSchema      = 7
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
	case version < minSchema:
		remedy = "move the file away, or use the program that made it"
	case readOnly && version < minReadOnlySchema:
		remedy = "start a node on the file once to migrate it"
	default:
		return nil
	}
	return fmt.Errorf("its tables have version %d, this program has version %d: %s", version, latestSchema, remedy)
}

// probeVersion calls checkVersion before any connection can write: even an idle writer sets the journal mode, and
// checkpoints the WAL when it closes. If the version cannot be read, it returns nil; Database.migrate reads it again.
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

// migrate creates the tables of a new database, or upgrades those of an earlier release to at least
// minReadOnlySchema, and returns their version. With Options.ReadOnly it only checks the version.
func (d *Database) migrate(ctx context.Context) (version int64, err error) {
	files, err := fs.Sub(migrations, "migrations")
	if err != nil {
		return 0, err
	}
	p, err := goose.NewProvider(goose.DialectSQLite3, d.writer, files,
		goose.WithDisableGlobalRegistry(true), goose.WithLogger(goose.NopLogger()))
	if err != nil {
		return 0, err
	}
	for range 5 { // retry, because a step fails if another process has just done it
		if version, _, err = p.GetVersions(ctx); err != nil {
			continue
		}
		if err := checkVersion(version, d.options.ReadOnly); err != nil || d.options.ReadOnly {
			return version, err
		}
		switch {
		case version >= minReadOnlySchema:
			return version, nil
		case version == 4:
			if err := d.withTempDir(func() error { return d.migrateV4(ctx) }); err != nil {
				return 0, fmt.Errorf("migrate from version 4: %w", withRemedy(err))
			}
			return minReadOnlySchema, nil
		}
		if _, err = p.Up(ctx); err == nil {
			return latestSchema, nil
		}
		if isCorrupt(err) {
			break
		}
	}
	return 0, fmt.Errorf("create tables: %w", err)
}

// finishMigration migrates a file from minReadOnlySchema or later to latestSchema. It runs after
// prepareForWriting, which may refuse the file and must be the first to write to a backup.
func (d *Database) finishMigration(ctx context.Context, from int64) error {
	start := time.Now()
	if from < topicIndexSchema {
		d.options.Logger.Info("building the archive's content topic index", "from", from, "to", latestSchema)
	}
	migrate := func() error { return d.migrateToLatest(ctx) }
	err := d.withTempDir(migrate)
	if isCorrupt(err) {
		if err = d.deleteUnindexableRows(ctx); err == nil {
			err = d.withTempDir(migrate)
		}
	}
	if err == nil {
		_, _, _, err = d.checkpointWAL(ctx, d.checkpointer, "TRUNCATE") // the WAL is as large as the index
	}
	if err != nil {
		return fmt.Errorf("migrate from version %d: %w", from, withRemedy(err))
	}
	if from < topicIndexSchema {
		d.options.Logger.Info("built the archive's content topic index", "took", time.Since(start))
	}
	return nil
}

// migrateToLatest applies the migrations after minReadOnlySchema. Unlike goose it uses one transaction, so that
// no crash leaves a new index without the record of its size (see type allowance).
func (d *Database) migrateToLatest(ctx context.Context) error {
	// Cancellation could close the connection and leak prepared statements.
	tx, err := d.writer.BeginTx(context.WithoutCancel(ctx), nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // does nothing after the commit
	var version int64
	if err := tx.QueryRow(versionSQL).Scan(&version); err != nil {
		return err
	}
	if version >= latestSchema { // another process was faster
		return checkVersion(version, false)
	}
	var before archive.Size
	if err := tx.QueryRow(sizeSQL).Scan(&before.Messages, &before.Bytes); err != nil {
		return err
	}
	if version < topicIndexSchema {
		if err := applyMigration(ctx, tx, "00006_topics.sql"); err != nil {
			return err
		}
	}
	for applied := version + 1; applied <= latestSchema; applied++ {
		if _, err := tx.Exec("INSERT INTO goose_db_version (version_id, is_applied) VALUES (?, 1)", applied); err != nil {
			return err
		}
	}
	if err := grantAllowance(ctx, tx, latestSchema, before.Bytes); err != nil {
		return err
	}
	return tx.Commit()
}

// applyMigration runs the statements of a file in the directory migrations.
func applyMigration(ctx context.Context, tx *sql.Tx, name string) error {
	statements, err := migrations.ReadFile("migrations/" + name)
	if err != nil {
		return err
	}
	_, err = tx.ExecContext(ctx, string(statements))
	return err
}
