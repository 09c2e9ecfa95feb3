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

// busyWriter is the context of a query in memory. Whenever the query asks it with the connection in use, an
// insert begins to wait for that. At the next question the insert must be able to end.
type busyWriter struct {
	context.Context
	t       *testing.T
	d       *Database
	next    func() archive.Row
	pending chan error
	inserts int
	most    int // pages that one turn of the query and one insert have read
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
		w.most = max(w.most, pages)
		return err
	}))
}

// An insert comes at each row that a query reads. It gets the connection at once, and the query returns
// what was stored when it began. It is not parallel: at each row it would wait for the time slices of other tests.
func TestInsertsBesideQueryInMemory(t *testing.T) {
	const stored, mostPages = 2000, 100
	d, model := openFile(t, Options{}, Memory), archive.NewMemory()
	topictest.Fill(t, 0, stored, d, model)
	selections := topictest.Selections()
	delete(selections, "long/forward") // takes more pages by its name alone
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
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // only ends a test that has failed
		s := selections[name]
		want, err := model.Select(ctx, s)
		must(t, err)
		w := &busyWriter{Context: ctx, t: t, d: d, next: func() archive.Row {
			number++
			row := archivetest.Numbered(number, int64(number*7%(stored/3)), 8)
			row.Topic, row.Message.ContentTopic = "/waku/2/rs/0/0", "/chat/1/room4/proto" // as most selections want
			_, err := model.Insert(ctx, []archive.Row{row})
			must(t, err)
			return row
		}}
		w.finish()
		w.most = 0
		got, err := d.Select(w, s)
		w.finish()
		cancel()
		if err != nil || !slices.EqualFunc(got, want, func(a, b archive.Row) bool { return a.Key == b.Key && !a.Damaged }) {
			t.Errorf("%s: %d rows, %v, which differ from the model's %d", name, len(got), err, len(want))
		}
		if w.inserts < len(want)-1 || w.most > mostPages {
			t.Errorf("%s: %d inserts beside %d rows, each after up to %d pages, want at most %d", name, w.inserts, len(want), w.most, mostPages)
		}
	}
}
