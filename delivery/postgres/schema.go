package postgres

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5"
)

// maxName is the length in bytes at which the server truncates a name.
const maxName = 63

// findSQL returns the first schema of the search path that has the tables, or no row.
const findSQL = `SELECT schemaname::text FROM pg_catalog.pg_tables
	WHERE tablename = 'delivery_version' AND schemaname = ANY (current_schemas(FALSE))
	ORDER BY array_position(current_schemas(FALSE), schemaname) LIMIT 1`

// ownName matches the tables and functions in a statement.
var ownName = regexp.MustCompile(`\bdelivery_\w+`)

func quote(name string) string { return pgx.Identifier{name}.Sanitize() }

// locate finds the schema of the tables, unless that is known. It stays unknown while there are none.
func (d *store[Tx]) locate(query func(statement) error) error {
	if d.schema.Load() != nil {
		return nil
	}
	name := d.options.Schema
	if len(name) > maxName || strings.Contains(name, "\x00") {
		return fmt.Errorf("Options.Schema is %q: want at most %d bytes and no NUL", name, maxName)
	}
	if name == "" {
		if err := query(statement{sql: findSQL, into: []any{&name}}); err != nil {
			return err
		}
	}
	if name != "" {
		d.schema.CompareAndSwap(nil, new(quote(name)))
	}
	return nil
}

// locateAlone is locate in a transaction of its own.
func (d *store[Tx]) locateAlone(ctx context.Context) error {
	return d.locate(func(s statement) error { return d.client.queryAlone(ctx, func() statement { return s }) })
}

// qualify puts the schema before every name in sql that begins with delivery_. It caches the result, so
// sql is a constant. Without tables sql stays as it is, and the server reports what is missing.
func (d *store[Tx]) qualify(sql string) string {
	if qualified, ok := d.names.Load(sql); ok {
		return qualified.(string)
	}
	schema := d.schema.Load()
	if schema == nil {
		return sql
	}
	qualified := ownName.ReplaceAllStringFunc(sql, func(name string) string { return *schema + "." + name })
	d.names.Store(sql, qualified)
	return qualified
}
