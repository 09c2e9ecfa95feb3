package sqlite

import (
	"context"
	"database/sql"
	"errors"
	"math"
	"slices"
	"sort"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/segments"
	"github.com/msgpath/msgpath/message"
)

// search is a query of a database in memory. That has one connection, and SQLite cannot suspend a
// statement that sorts or filters. So a search only walks along indexes, and filters and sorts in Go.
// After any row it can leave the connection to a writer, and go on behind that row: the writer does not
// wait for the query, and steady inserts cannot keep the query from its end.
type search struct {
	d      *Database
	s      archive.Selection
	newest int64 // rowid; later rows are left out, so that a search never sees a part of a batch

	found  []archive.Row // in the order of s
	places []segments.Place
}

// index is a way through the rows in the order of their timestamps.
type index struct {
	from   string // SQL up to and with the first conditions
	byHash bool   // rows of one timestamp are in the order of their hashes, and else of their rowids
}

var (
	byTime = index{"messages WHERE TRUE", true}
	// The rowid lets some rows of other topics through, at which the walk can stop.
	byTopic  = index{"messages WHERE (topic = ? OR rowid % 16 = 0)", true}
	byTopics = index{"messages INDEXED BY messages_by_topics WHERE content_topic = ? AND topic = ?", false}
	byHash   = index{`messages INDEXED BY messages_hash
	WHERE partition IN (SELECT number FROM partitions) AND substr(hash, 1, 8) = ? AND hash = ?`, true}
)

// statement returns the SQL of a walk. Its last arguments are the newest rowid, and the timestamp and the
// hash or rowid behind which it begins.
func (in index) statement(s archive.Selection) string {
	second, behind, order := "rowid", " > ", ""
	if in.byHash {
		second = "hash"
	}
	if s.Descending {
		behind, order = " < ", " DESC"
	}
	// Without a collation, SQLite seeks only the timestamp and passes over the rowids.
	return "SELECT rowid, topic, content_topic, " + columns(s) + " FROM " + in.from + " AND +rowid <= ? AND (timestamp, " + second + ")" +
		behind + "(?, ? COLLATE BINARY) ORDER BY timestamp" + order + ", " + second + order
}

// search is queryRows for a query of a database in memory.
func (d *Database) search(ctx context.Context, s archive.Selection) ([]archive.Row, []segments.Place, error) {
	q := search{d: d, s: s}
	err := q.value(ctx, &q.newest, "SELECT ifnull(max(rowid), 0) FROM messages")
	switch {
	case err != nil:
	case len(s.Hashes) > 0:
		for i := 0; i < len(s.Hashes) && err == nil; i++ {
			err = q.walk(ctx, byHash, s.Hashes[i][:8], s.Hashes[i][:])
		}
	case len(s.ContentTopics) > 0:
		for i := 0; i < len(s.ContentTopics) && err == nil; i++ {
			err = q.walkContentTopic(ctx, s.ContentTopics[i])
		}
	case s.Topic != "":
		err = q.walk(ctx, byTopic, s.Topic)
	default:
		err = q.walk(ctx, byTime)
	}
	return q.found, q.places, err
}

// walkContentTopic walks along a content topic in the selected pubsub topic, or in each that has it.
func (q *search) walkContentTopic(ctx context.Context, content string) error {
	if q.s.Topic != "" {
		return q.walk(ctx, byTopics, content, q.s.Topic)
	}
	for from := ""; ; {
		var topic sql.NullString
		err := q.value(ctx, &topic, "SELECT min(topic) FROM messages WHERE content_topic = ? AND topic >= ?", content, from)
		if err != nil || !topic.Valid {
			return err
		}
		if err := q.walk(ctx, byTopics, content, topic.String); err != nil {
			return err
		}
		from = topic.String + "\x00" // the next name that there can be
	}
}

// turn calls read with the rows of a statement, which no context interrupts. wanted reports whether
// somebody waits for the connection. That is no other query, since those wait at the gate.
func (q *search) turn(ctx context.Context, query string, args []any, read func(rows *sql.Rows, wanted func() bool) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return q.d.read(ctx, func(db *sql.DB) error {
		waits := db.Stats().WaitCount // our own wait counts too: others may have waited with us
		rows, err := q.d.selects.query(context.WithoutCancel(ctx), db, query, args)
		if err != nil {
			return err
		}
		err = read(rows, func() bool { return ctx.Err() != nil || db.Stats().WaitCount != waits })
		return errors.Join(err, rows.Err(), rows.Close())
	})
}

// value scans the result of a statement that takes one step in an index.
func (q *search) value(ctx context.Context, into any, query string, args ...any) error {
	return q.turn(ctx, query, args, func(rows *sql.Rows, _ func() bool) error {
		rows.Next() // Scan returns its error
		return rows.Scan(into)
	})
}

// walk adds the matching rows of an index to the page, until no later one can belong to it.
func (q *search) walk(ctx context.Context, in index, args ...any) error {
	// The walk goes on behind these values.
	timestamp, hash, rowid, from := int64(math.MinInt64), []byte{}, int64(0), q.s.After
	if q.s.Descending {
		timestamp, hash, rowid, from = math.MaxInt64, append(lastHash[:], 0), math.MaxInt64, q.s.Before
	}
	if from != nil {
		timestamp, hash = from.Timestamp, from.Hash[:]
	}
	for query, more := in.statement(q.s), true; more; {
		behind := []any{q.newest, timestamp, rowid}
		if in.byHash {
			behind[2] = hash
		}
		err := q.turn(ctx, query, slices.Concat(args, behind), func(rows *sql.Rows, wanted func() bool) error {
			var topic, content string
			for range stepRows { // then it is the turn of other queries
				if more = rows.Next(); !more {
					break
				}
				row, place := scanRow(rows, q.s, &rowid, &topic, &content)
				timestamp, hash = row.Key.Timestamp, row.Key.Hash[:]
				if (q.s.Topic == "" || topic == q.s.Topic) && (len(q.s.ContentTopics) == 0 || slices.Contains(q.s.ContentTopics, content)) {
					q.add(row, place)
				}
				if more = !q.ends(in, row.Key); !more || wanted() {
					break
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// compare compares keys in the order of the selection.
func (q *search) compare(a, b message.Key) int {
	if q.s.Descending {
		return b.Compare(a)
	}
	return a.Compare(b)
}

// add puts a row at its place in the page, if it has one.
func (q *search) add(row archive.Row, place segments.Place) {
	if q.s.After != nil && row.Key.Compare(*q.s.After) <= 0 || q.s.Before != nil && row.Key.Compare(*q.s.Before) >= 0 {
		return
	}
	// Package slices, applied to rows, would put the name of package counters into production.
	i, found := sort.Find(len(q.found), func(i int) int { return q.compare(row.Key, q.found[i].Key) })
	if !found {
		q.found = append(q.found, row)
		copy(q.found[i+1:], q.found[i:])
		q.found[i] = row
		n := min(len(q.found), q.s.Limit)
		q.found, q.places = q.found[:n], slices.Insert(q.places, i, place)[:n]
	}
}

// ends reports whether no row behind key in an index can belong to the page.
func (q *search) ends(in index, key message.Key) bool {
	end := q.s.Before
	if q.s.Descending {
		end = q.s.After
	}
	if n := len(q.found); n > 0 && n == q.s.Limit {
		end = &q.found[n-1].Key
	}
	return end != nil && q.compare(key, *end) >= 0 && (in.byHash || key.Timestamp != end.Timestamp)
}
