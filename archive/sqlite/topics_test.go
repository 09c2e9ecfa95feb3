package sqlite

import (
	"bytes"
	"os"
	"testing"

	"modernc.org/sqlite"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/archive/internal/topictest"
	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/message"
)

// The number of database pages that a query reads must not grow with the archive.
func TestQueryCostDoesNotGrowWithArchive(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	d := openFile(t, Options{}, newName(t))
	d.reader.SetMaxOpenConns(1)
	pagesSinceLastCall := func() (pages int) {
		conn, err := d.reader.Conn(t.Context())
		must(t, err)
		defer func() { _ = conn.Close() }()
		for _, counter := range []sqlite.DBStatusOp{sqlite.DBStatusCacheHit, sqlite.DBStatusCacheMiss} {
			must(t, conn.Raw(func(c any) error {
				n, _, err := c.(sqlite.DBStatus).Status(counter, true)
				pages += n
				return err
			}))
		}
		return pages
	}
	topictest.RequireCostOfPage(t, d, func(s archive.Selection) int {
		pagesSinceLastCall()
		_, err := d.Select(t.Context(), s)
		must(t, err)
		return pagesSinceLastCall()
	})
}

func BenchmarkTopics(b *testing.B) {
	testutil.Slow(b)
	topictest.Benchmark(b, func() archive.Backend {
		d, err := Open(b.Context(), b.TempDir()+"/archive.db")
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { _ = d.Close() })
		return d
	})
}

// A search by pubsub topic runs in steps of rowsPerStep rows. It must not miss or repeat a row between
// two steps, even among equal timestamps.
func TestSearchInSteps(t *testing.T) {
	t.Parallel()
	file, memory, model := openFile(t, Options{}, newName(t)), openFile(t, Options{}, Memory), archive.NewMemory()
	topictest.Fill(t, 0, 3*rowsPerStep, file, memory, model)
	for _, topic := range []string{"/waku/2/rs/0/0", "/waku/2/rs/0/2", "/absent"} {
		for _, s := range []archive.Selection{
			{Limit: 3 * rowsPerStep},
			{Limit: rowsPerStep},
			{Limit: 3 * rowsPerStep, After: &message.Key{Timestamp: 1, Hash: message.Hash{0x80}}, Before: &message.Key{Timestamp: 900, Hash: message.Hash{0x80}}},
		} {
			for _, s.Descending = range []bool{false, true} {
				s.Topic = topic
				topictest.RequireSame(t, file, model, s)
				topictest.RequireSame(t, memory, model, s)
			}
		}
	}
}

// A row whose topics cannot be read stops neither the retention nor the migration that adds the index.
func TestUnreadableTopics(t *testing.T) {
	for name, statements := range map[string]string{
		"delete":  "VACUUM", // removes stale copies of records
		"migrate": toVersion5 + "VACUUM",
	} {
		t.Run(name, func(t *testing.T) {
			file, rows := newName(t), []archive.Row{archivetest.Numbered(1, 1, 8), archivetest.Numbered(2, 2, 8), archivetest.Numbered(3, 3, 8)}
			d := openFile(t, Options{}, file)
			mustInsert(t, d, rows)
			must(t, d.Close())
			execRaw(t, file, statements)()
			data, err := os.ReadFile(file)
			must(t, err)
			const hashType, zeroType, topicType = 12 + 2*32, 8, 13 + 2*len(archivetest.Topic) // serial types in a record's header
			header := []byte{hashType, zeroType, byte(topicType)}
			if n := bytes.Count(data, header); n != len(rows) {
				t.Fatalf("found %d records", n)
			}
			at := bytes.Index(data, header)   // finds the last row, since a page fills from its end
			data[at+2], data[at+3] = 127, 127 // both topics together are longer than the record
			must(t, os.WriteFile(file, data, 0o600))

			d = openFile(t, Options{}, file)
			if name == "delete" {
				mustDelete(t, d, rows[2:])
			}
			requireHolds(t, d, rows[:2])
			indexes, err := queryInts(t.Context(), d.reader, "SELECT 1 FROM sqlite_schema WHERE name = 'messages_by_topics'")
			must(t, err)
			if findings, err := d.Check(t.Context()); err != nil || len(findings) > 0 || len(indexes) != 1 {
				t.Errorf("findings %q, %v, and %d indexes by topics", findings, err, len(indexes))
			}
		})
	}
}
