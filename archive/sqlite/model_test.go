package sqlite

import (
	"os"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/internal/testutil"
)

// A model holds a database and the rows that it should contain.
type model struct {
	*testing.T

	o    Options
	dir  string
	file int // number of the file in dir; 0: in memory
	next uint64

	d    *Database
	rows []archive.Row // in the order of their keys
	gone []archive.Row // deleted, to be inserted again

	keptPartition int64 // the newest at the last Delete; even if empty, it stays until the next Delete
}

// After any sequence of inserts, deletes, checkpoints, restarts and kills, the database has the model's rows, and empty
// segments are dropped. Some payloads are stored in rows, and the others in small segments.
func TestModel(t *testing.T) {
	t.Parallel()
	o := Options{inlineBytes: 12, segmentBytes: 60, checkpointBytes: 100, partitionRows: 4, pragmas: []string{"synchronous(OFF)"}} // this test needs no fsync
	rapid.Check(t, func(rt *rapid.T) {
		file := rapid.SampledFrom([]int{0, 0, 0, 1}).Draw(rt, "file") // rare: a file takes ten times as long
		m := &model{T: t, o: o, dir: testutil.MemoryDir(t), file: file}
		m.open()
		defer func() { m.close(rt) }()
		rt.Repeat(map[string]func(*rapid.T){
			"insert":     m.insert,
			"delete":     m.delete,
			"checkpoint": m.checkpoint,
			"reopen":     m.reopen,
			"kill":       m.kill,
			"":           func(*rapid.T) { requireHolds(m, m.d, m.rows) },
		})
	})
}

func (m *model) name() string {
	if m.file == 0 {
		return Memory
	}
	return nameIn(m.dir, m.file)
}

func (m *model) open() {
	d, err := m.o.Open(m.Context(), m.name())
	if err != nil {
		m.Fatal(err)
	}
	if m.d = d; d.Lost() != 0 {
		m.Fatalf("lost %d rows", d.Lost())
	}
	m.requireDropped()
}

func (m *model) close(t *rapid.T) {
	if err := m.d.Close(); err != nil {
		t.Fatal(err)
	}
}

func (m *model) insert(t *rapid.T) {
	rows := drawSubset(t, m.gone)
	for range rapid.IntRange(0, 6).Draw(t, "fresh") {
		m.next++
		stamp := int64(rapid.IntRange(0, 20).Draw(t, "timestamp"))
		rows = append(rows, archivetest.Numbered(m.next, stamp, rapid.IntRange(8, 40).Draw(t, "size")))
	}
	n := len(rows)
	rows = append(rows, drawSubset(t, m.rows)...)
	fresh, err := m.d.Insert(m.Context(), rows)
	if err != nil || slices.Contains(fresh[:n], false) || slices.Contains(fresh[n:], true) {
		t.Fatalf("insert: %v, %v, want the first %d to be new", fresh, err, n)
	}
	m.rows = sorted(append(m.rows, rows[:n]...))
	m.gone = without(m.gone, rows)
}

func (m *model) delete(t *rapid.T) {
	rows := drawSubset(t, m.rows)
	if rapid.Bool().Draw(t, "oldest") {
		rows = m.rows[:len(rows)]
	}
	rows = slices.Concat(rows, drawSubset(t, m.gone)) // already deleted
	if err := m.d.Delete(m.Context(), keysOf(rows)); err != nil {
		t.Fatal(err)
	}
	m.gone = append(without(m.gone, rows), rows...)
	m.rows = without(m.rows, rows)
	must(m.T, m.d.reader.QueryRow("SELECT max(number) FROM partitions").Scan(&m.keptPartition))
	m.requireDropped()
}

func (m *model) checkpoint(t *rapid.T) {
	if err := m.d.Checkpoint(m.Context()); err != nil {
		t.Fatal(err)
	}
}

func (m *model) reopen(t *rapid.T) {
	if m.file > 0 {
		m.close(t)
		m.open()
	}
}

// kill simulates a killed process: it copies the open archive, closes the original, and opens the copy.
func (m *model) kill(t *rapid.T) {
	if m.file == 0 {
		return
	}
	if err := m.d.flusher.wait(); err != nil {
		t.Fatal(err)
	}
	from := m.name()
	m.file++
	copyFiles(m, from, m.name())
	m.close(t)
	m.open()
	if err := os.RemoveAll(PayloadDir(from)); err != nil {
		t.Fatal(err)
	}
}

// requireDropped fails if an empty segment or partition is kept, other than the newest of each and keptPartition.
func (m *model) requireDropped() {
	if m.file == 0 {
		return
	}
	known, files := listSegments(m, m.d)
	empty, err := queryInts(m.Context(), m.d.reader, `SELECT number FROM segments s WHERE number > 0
		AND NOT EXISTS (SELECT 1 FROM messages WHERE segment = s.number) AND number < (SELECT max(number) FROM segments)
		UNION SELECT number FROM partitions e WHERE NOT EXISTS (SELECT 1 FROM messages WHERE partition = e.number)
		AND number < (SELECT max(number) FROM partitions) AND number != ?`, m.keptPartition)
	if err != nil || len(empty) > 0 || !slices.Equal(known, files) {
		m.Fatalf("segments %v, files %v, empty %v, %v", known, files, empty, err)
	}
}

func drawSubset(t *rapid.T, rows []archive.Row) (drawn []archive.Row) {
	for _, r := range rows {
		if rapid.IntRange(0, 3).Draw(t, "take") == 0 {
			drawn = append(drawn, r)
		}
	}
	return drawn
}

func without(rows, others []archive.Row) (left []archive.Row) {
	for _, r := range rows {
		if !slices.ContainsFunc(others, func(o archive.Row) bool { return o.Key == r.Key }) {
			left = append(left, r)
		}
	}
	return left
}

func sorted(rows []archive.Row) []archive.Row {
	slices.SortFunc(rows, func(a, b archive.Row) int { return a.Key.Compare(b.Key) })
	return rows
}
