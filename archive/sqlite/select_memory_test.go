package sqlite

import (
	"context"
	"maps"
	"runtime"
	"slices"
	"testing"
	"time"

	"modernc.org/sqlite"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/archive/internal/topictest"
	"github.com/msgpath/msgpath/message"
)

// busyWriter is a context whose Err method injects inserts into a query of an in-memory database. If the query holds
// the only connection, Err starts an insert, which queues for it. The next Err waits for that insert, and so blocks
// unless the query has released the connection.
type busyWriter struct {
	context.Context
	t         *testing.T
	d         *Database
	next      func() archive.Row
	pending   chan error
	inserts   int
	peakPages int // most pages read between two calls of finish
}

func (w *busyWriter) Err() error {
	switch before := w.d.writer.Stats(); {
	case w.pending != nil:
		w.finish()
	case before.InUse > 0:
		done, row := make(chan error, 1), w.next()
		go func() {
			_, err := w.d.Insert(w.Context, []archive.Row{row})
			done <- err
		}()
		for w.pending = done; w.d.writer.Stats().WaitCount == before.WaitCount && len(done) == 0; {
			runtime.Gosched()
		}
	}
	return nil
}

func (w *busyWriter) finish() {
	if w.pending != nil {
		must(w.t, <-w.pending)
		w.pending, w.inserts = nil, w.inserts+1
	}
	conn, err := w.d.writer.Conn(w.Context)
	must(w.t, err)
	defer func() { _ = conn.Close() }()
	must(w.t, conn.Raw(func(c any) error {
		pages, _, err := c.(sqlite.DBStatus).Status(sqlite.DBStatusCacheHit, true)
		w.peakPages = max(w.peakPages, pages)
		return err
	}))
}

// An insert arrives at each row that a query reads, and must get the connection at once. The query still returns what
// was stored when it began. The test yields the CPU at each row, so t.Parallel would make it slow.
func TestInsertsDuringQueryInMemory(t *testing.T) {
	const stored, maxPages = 2000, 100
	d, model := openFile(t, Options{}, Memory), archive.NewMemory()
	topictest.Fill(t, 0, stored, d, model)
	selections := topictest.Selections()
	delete(selections, "long/forward") // its long topic name alone takes too many pages
	delete(selections, "long/backward")
	all, err := model.Select(t.Context(), archive.Selection{Limit: 30})
	must(t, err)
	var hashes []message.Hash
	for _, r := range slices.Backward(all) {
		hashes = append(hashes, r.Key.Hash)
	}
	selections["hashes"] = archive.Selection{Hashes: hashes, Limit: 20}
	selections["keys"] = archive.Selection{Limit: 50, Descending: true}
	selections["rare shard"] = archive.Selection{Topic: "/waku/2/rs/0/2", Limit: 20, Descending: true}
	var tied []archive.Row
	for i := range uint64(100) {
		tied = append(tied, archivetest.Numbered(i, 5, 8))
	}
	selections["one timestamp"] = archive.Selection{ContentTopics: []string{tied[0].Message.GetContentTopic()}, Limit: 20}
	mustInsert(t, d, tied)
	_, err = model.Insert(t.Context(), tied)
	must(t, err)

	number := uint64(len(tied))
	for _, name := range slices.Sorted(maps.Keys(selections)) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // expires only if the test fails
		s := selections[name]
		want, err := model.Select(ctx, s)
		must(t, err)
		w := &busyWriter{Context: ctx, t: t, d: d, next: func() archive.Row {
			number++
			row := archivetest.Numbered(number, int64(number*7%(stored/3)), 8)
			row.Topic, row.Message.ContentTopic = "/waku/2/rs/0/0", "/chat/1/room4/proto" // matches most selections
			_, err := model.Insert(ctx, []archive.Row{row})
			must(t, err)
			return row
		}}
		w.finish()
		w.peakPages = 0
		got, err := d.Select(w, s)
		w.finish()
		cancel()
		if err != nil || !slices.EqualFunc(got, want, func(a, b archive.Row) bool { return a.Key == b.Key && !a.Damaged }) {
			t.Errorf("%s: %d rows, %v, which differ from the model's %d", name, len(got), err, len(want))
		}
		if w.inserts < len(want)-1 || w.peakPages > maxPages {
			t.Errorf("%s: %d inserts beside %d rows, each after up to %d pages, want at most %d",
				name, w.inserts, len(want), w.peakPages, maxPages)
		}
	}
}
