package sqlite

import (
	"database/sql"
	"errors"
	"fmt"
	"io/fs"

	"github.com/msgpath/msgpath/archive/sqlite/internal/segments"
)

// requireWholeSegment is called for a payload that cannot be read. It stops the migration if the
// payload is absent although no power failure can have taken it, as after an unfinished copy. Its
// row would stay marked as corrupt even after the file was put back.
func (c *v4Copy) requireWholeSegment(p segments.Place) error {
	var end int64
	var synced bool
	err := c.tx.QueryRow(`SELECT "end", (number, ?2) <= (segment, "offset") FROM segments_v4, synced_v4
		WHERE number = ?1 AND ?2 BETWEEN 1 AND "end"`, p.Segment, p.End()).Scan(&end, &synced)
	if errors.Is(err, sql.ErrNoRows) {
		return nil // the row is corrupt, not the file
	}
	if err == nil {
		err = c.segmentDir.Check(0)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("payloads are missing: %w: put the directory back", err)
	}
	if err != nil || !synced {
		return err
	}
	// no bytes: only the file's length matters
	_, err = c.segmentDir.Read(segments.Place{Segment: p.Segment, Offset: p.End()})
	if errors.Is(err, segments.ErrDamaged) {
		return fmt.Errorf("payloads are missing: %w: put the whole file back, or give up its missing messages with truncate -s %d on that path", err, end)
	}
	return err
}

// requireNoAdditions refuses an archive with indexes, triggers or views of the operator's, which
// rebuilding the tables would drop or break.
func requireNoAdditions(tx *sql.Tx) error {
	var added sql.NullString
	err := tx.QueryRow(`SELECT group_concat(type || ' ' || name, ', ') FROM sqlite_schema
		WHERE type = 'view' OR type IN ('index', 'trigger') AND sql IS NOT NULL
		AND tbl_name COLLATE NOCASE IN ('messages', 'epochs', 'segments', 'synced') AND name NOT IN ('messages_hash', 'messages_place')`).Scan(&added)
	if err == nil && added.Valid {
		err = fmt.Errorf("the migration would lose %s: drop these, and recreate them afterwards", added.String)
	}
	return err
}
