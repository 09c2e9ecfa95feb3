package postgres

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5"
)

// maxNameBytes is the length in bytes at which the server truncates a name.
const maxNameBytes = 63

// findSchemaSQL returns the first schema of the search path that has the tables, or no row.
const findSchemaSQL = `SELECT schemaname::text FROM pg_catalog.pg_tables
	WHERE tablename = 'delivery_version' AND schemaname = ANY (current_schemas(FALSE))
	ORDER BY array_position(current_schemas(FALSE), schemaname) LIMIT 1`

// objectNamePattern matches the names of this package's tables and functions in a statement.
var objectNamePattern = regexp.MustCompile(`\bdelivery_\w+`)

func quoteIdentifier(name string) string { return pgx.Identifier{name}.Sanitize() }

// findSchema stores the schema of the tables in d.schema, unless it is known already. If Options.Schema is empty,
// d.schema stays nil until the tables exist.
func (d *store[Tx]) findSchema(query func(statement) error) error {
	if d.schema.Load() != nil {
		return nil
	}
	name := d.options.Schema
	if len(name) > maxNameBytes || strings.Contains(name, "\x00") {
		return fmt.Errorf("Options.Schema is %q: want at most %d bytes and no NUL", name, maxNameBytes)
	}
	if name == "" {
		if err := query(statement{sql: findSchemaSQL, dest: []any{&name}}); err != nil {
			return err
		}
	}
	if name != "" {
		d.schema.CompareAndSwap(nil, new(quoteIdentifier(name)))
	}
	return nil
}

// findSchemaInOwnTx calls findSchema, and runs its query in a new transaction.
func (d *store[Tx]) findSchemaInOwnTx(ctx context.Context) error {
	return d.findSchema(func(s statement) error { return d.client.queryInOwnTx(ctx, func() statement { return s }) })
}

// qualify puts the schema before every name in sql that begins with delivery_. It caches the result, so sql must be
// a constant. While the schema is unknown, sql is returned unchanged, and the server reports the missing table.
func (d *store[Tx]) qualify(sql string) string {
	if qualified, ok := d.qualifiedSQL.Load(sql); ok {
		return qualified.(string)
	}
	schema := d.schema.Load()
	if schema == nil {
		return sql
	}
	qualified := objectNamePattern.ReplaceAllStringFunc(sql, func(name string) string { return *schema + "." + name })
	d.qualifiedSQL.Store(sql, qualified)
	return qualified
}
