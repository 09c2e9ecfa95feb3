package postgrestest

import (
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
)

// Reads is how much a server has read from the tables of one database, and from their indexes. Neither number alone
// shows every scan: one buffer holds many rows, and an index entry that fails the index condition is no row.
type Reads struct {
	Rows    int // rows of sequential scans, and entries that index scans have returned
	Buffers int // accesses to pages, cached or not
}

const (
	readsSQL = `SELECT (SELECT sum(seq_tup_read) FROM pg_stat_user_tables)::bigint
			+ (SELECT sum(idx_tup_read) FROM pg_stat_user_indexes)::bigint,
		(SELECT sum(heap_blks_hit + heap_blks_read + idx_blks_hit + idx_blks_read) FROM pg_statio_user_tables)::bigint`

	disableAutovacuumSQL = `DO $$ DECLARE t regclass; BEGIN
		FOR t IN SELECT relid FROM pg_stat_user_tables LOOP
			EXECUTE format('ALTER TABLE %s SET (autovacuum_enabled = off)', t);
		END LOOP;
	END $$`
)

// A Meter counts what the connections of some pools read. Unlike EXPLAIN with arguments, it sees the plans that the
// server has cached for those connections, and the statements inside functions.
type Meter struct{ pools []*pgxpool.Pool }

// NewMeter returns a Meter for pools, which must have one connection each, and be all that use their database. It turns
// autovacuum off for the existing tables, because an analysis would discard the cached plans. It skips the test before
// PostgreSQL 15, where a connection cannot be made to report its statistics.
func NewMeter(t testing.TB, pools ...*pgxpool.Pool) Meter {
	t.Helper()
	for _, pool := range pools {
		if n := pool.Config().MaxConns; n != 1 {
			t.Fatalf("postgrestest: a pool of a Meter has up to %d connections, want 1", n)
		}
	}
	var canFlush bool
	err := pools[0].QueryRow(t.Context(), "SELECT to_regproc('pg_stat_force_next_flush') IS NOT NULL").Scan(&canFlush)
	if err != nil {
		t.Fatal(err)
	}
	if !canFlush {
		t.Skip("counting reads needs PostgreSQL 15 or later")
	}
	if _, err := pools[0].Exec(t.Context(), disableAutovacuumSQL); err != nil {
		t.Fatal(err)
	}
	return Meter{pools}
}

// Count calls job and returns what the server has read meanwhile.
func (m Meter) Count(t testing.TB, job func()) Reads {
	t.Helper()
	before := m.total(t)
	job()
	after := m.total(t)
	return Reads{Rows: after.Rows - before.Rows, Buffers: after.Buffers - before.Buffers}
}

func (m Meter) total(t testing.TB) (r Reads) {
	t.Helper()
	for _, pool := range m.pools {
		if _, err := pool.Exec(t.Context(), "SELECT pg_stat_force_next_flush()"); err != nil {
			t.Fatal(err)
		}
	}
	if err := m.pools[0].QueryRow(t.Context(), readsSQL).Scan(&r.Rows, &r.Buffers); err != nil {
		t.Fatal(err)
	}
	return r
}
