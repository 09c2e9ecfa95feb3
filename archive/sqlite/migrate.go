package sqlite

import (
	"context"
	"embed"
	"fmt"
	"io/fs"
	"time"

	"github.com/pressly/goose/v3"

	"github.com/msgpath/msgpath/archive"
)

// The schema versions that Open accepts.
const (
	oldestSchema = 4
	readSchema   = 5 // the oldest that ReadOnly accepts; later ones only add indexes
	latestSchema = 6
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
	case readOnly && version < readSchema:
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

// migrate creates the tables of a new database, or upgrades those of an earlier release up to
// target, and returns their version. With Options.ReadOnly it only checks the version.
func (d *Database) migrate(ctx context.Context, target int64) (version int64, err error) {
	files, err := fs.Sub(migrations, "migrations")
	if err != nil {
		return 0, err
	}
	p, err := goose.NewProvider(goose.DialectSQLite3, d.writer, files,
		goose.WithDisableGlobalRegistry(true), goose.WithLogger(goose.NopLogger()))
	if err != nil {
		return 0, err
	}
	for range 5 { // a step fails if another process has just done it
		if version, _, err = p.GetVersions(ctx); err != nil {
			continue
		}
		if err := checkVersion(version, d.options.ReadOnly); err != nil || d.options.ReadOnly {
			return version, err
		}
		switch version {
		case 0:
			target = latestSchema
		case 4:
			if err := d.migrateV4(ctx); err != nil {
				return 0, fmt.Errorf("migrate from version 4: %w", withRemedy(err))
			}
		}
		if _, err = p.UpTo(ctx, target); err == nil {
			return max(version, target), nil
		}
		if isCorrupt(err) {
			break
		}
	}
	return 0, fmt.Errorf("create tables: %w", err)
}

// addIndexes migrates a file from readSchema on. It follows takeOver, which may refuse the file and
// must be the first to write to a backup.
func (d *Database) addIndexes(ctx context.Context, from int64) error {
	start := time.Now()
	d.options.Logger.Info("archive builds its index by content topic", "from", from, "to", latestSchema)
	before, sizeErr := d.size(ctx)
	_, err := d.migrate(ctx, latestSchema)
	if isCorrupt(err) {
		if err = d.dropUnindexable(ctx); err == nil {
			_, err = d.migrate(ctx, latestSchema)
		}
	}
	if err == nil {
		_, _, _, err = d.moveLog(ctx, d.checkpointer, "TRUNCATE") // the WAL is as large as the index
	}
	if err != nil {
		return fmt.Errorf("migrate from version %d: %w", from, withRemedy(err))
	}
	d.options.Logger.Info("archive has built its index by content topic", "took", time.Since(start))
	if after, err := d.size(ctx); err == nil && sizeErr == nil {
		d.phaseInIndex(before, after)
	}
	return nil
}

// phaseInIndex keeps the retention from deleting many messages at once for an index that has taken the
// archive over Options.RetainBytes. That would free little of the disk, since the file does not shrink. Size
// leaves out the index entries of as many rows as there are now, and of one fewer with each deletion.
func (d *Database) phaseInIndex(before, after archive.Size) {
	index := after.Bytes - before.Bytes
	if limit := d.options.RetainBytes; limit == 0 || after.Bytes <= limit || index <= 0 || after.Messages == 0 {
		return
	}
	d.entryBytes = (index + after.Messages - 1) / after.Messages
	d.uncounted.Store(index)
	d.options.Logger.Warn("archive exceeds --retain-size with the new index, and will hold fewer messages: raise the limit by index_bytes to keep as many. "+
		"Until the next start the index is counted gradually, as new messages replace old ones",
		"limit", d.options.RetainBytes, "index_bytes", index)
}
