package postgres

import (
	"context"
	"database/sql"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/pressly/goose/v3"
	"github.com/pressly/goose/v3/lock"
)

// minServerVersion is the first version of PostgreSQL with all the SQL functions that Insert uses.
const minServerVersion = 13

// The schema versions that Open accepts.
const (
	oldestSchema         = 2
	oldestReadOnlySchema = 3
	latestSchema         = 5
)

//go:embed migrations/*.sql
var migrations embed.FS

// migrate creates the tables of a new database, under an advisory lock, and upgrades those
// of an earlier release. With ReadOnly it changes nothing, and refuses tables that it cannot read.
func (o Options) migrate(ctx context.Context, c *pgx.ConnConfig) (err error) {
	db := stdlib.OpenDB(*c)
	defer func() { err = errors.Join(err, db.Close()) }()
	var serverVersion int
	if err := db.QueryRowContext(ctx, "SELECT current_setting('server_version_num')::int / 10000").Scan(&serverVersion); err != nil {
		return err
	}
	if serverVersion < minServerVersion {
		return fmt.Errorf("server is PostgreSQL %d: want %d or later", serverVersion, minServerVersion)
	}
	if o.ReadOnly { // check first, because goose would create messages_version if it is missing
		var found bool
		err := db.QueryRowContext(ctx, `SELECT EXISTS (SELECT FROM pg_tables
			WHERE schemaname = current_schema() AND tablename = 'messages_version')`).Scan(&found)
		if err == nil && !found {
			err = errors.New("there are no tables of an archive")
		}
		if err != nil {
			return err
		}
	}
	files, err := fs.Sub(migrations, "migrations")
	if err != nil {
		return err
	}
	// Retry every second: 86,400 times to lock, and 60 times to unlock.
	locker, err := lock.NewPostgresSessionLocker(lock.WithLockTimeout(1, 86400), lock.WithUnlockTimeout(1, 60))
	if err != nil {
		return err
	}
	newProvider := func(more ...goose.ProviderOption) (*goose.Provider, error) {
		return goose.NewProvider(goose.DialectPostgres, db, files, append(more, goose.WithSessionLocker(locker),
			goose.WithTableName("messages_version"), goose.WithDisableGlobalRegistry(true), goose.WithLogger(goose.NopLogger()))...)
	}
	p, err := newProvider()
	if err != nil {
		return err
	}
	version, _, err := p.GetVersions(ctx)
	if err != nil {
		return err
	}
	if err := checkVersion(version, o.ReadOnly); err != nil || o.ReadOnly {
		return err
	}
	if version == 2 {
		if err := migrateV2(ctx, c, o.Logger); err != nil {
			return fmt.Errorf("from version 2: %w", err)
		}
	}
	if version == 0 {
		nonConcurrentIndex := goose.NewGoMigration(5, &goose.GoFunc{RunTx: buildIndexNonConcurrently}, nil)
		if p, err = newProvider(goose.WithExcludeNames([]string{indexMigration}),
			goose.WithGoMigrations(nonConcurrentIndex)); err != nil {
			return err
		}
	} else if version < latestSchema {
		o.Logger.Info("building the archive's content topic index; this waits for older transactions on the server",
			"to", latestSchema)
	}
	applied, err := p.Up(ctx)
	// 42501 is insufficient_privilege.
	if pgErr, ok := errors.AsType[*pgconn.PgError](err); ok && pgErr.Code == "42501" && version > 0 {
		return fmt.Errorf("%w: start a node once with the role that owns the tables", pgErr)
	}
	if version == 3 && len(applied) > 0 {
		o.Logger.Warn("archive migrated; running nodes of the earlier release go on, but their hash and retention are not checked", "from", 3, "to", latestSchema)
	}
	return err
}

const indexMigration = "00005_topics.sql"

// buildIndexNonConcurrently runs indexMigration without CONCURRENTLY, for a new archive. A concurrent build would wait
// for every older transaction in the database, even those that have nothing to do with the archive.
func buildIndexNonConcurrently(ctx context.Context, tx *sql.Tx) error {
	statements, err := migrations.ReadFile("migrations/" + indexMigration)
	if err != nil {
		return err
	}
	_, err = tx.ExecContext(ctx, strings.ReplaceAll(string(statements), "INDEX CONCURRENTLY", "INDEX"))
	return err
}

// checkVersion refuses a schema that this program cannot use. Version 0 is a new database.
func checkVersion(version int64, readOnly bool) error {
	var remedy string
	switch {
	case version > latestSchema:
		remedy = "use the newer release that wrote them"
	case version != 0 && version < oldestSchema:
		remedy = "use another database or schema, or the program that made them"
	case version < oldestReadOnlySchema && readOnly:
		remedy = "start a node on the database once to migrate it"
	default:
		return nil
	}
	return fmt.Errorf("the tables have version %d, this program has version %d: %s", version, latestSchema, remedy)
}
