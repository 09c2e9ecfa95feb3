package sqlite

import (
	"context"
	"database/sql"
	"fmt"
	"path/filepath"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/archive/internal/topictest"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

// holdQuery starts a query and keeps it open until end is called.
func holdQuery(t *testing.T, d *Database) (end func()) {
	t.Helper()
	began, ending, ended := make(chan error, 1), make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		began <- d.withReadPool(t.Context(), func(db *sql.DB) error {
			rows, err := db.Query("SELECT number FROM partitions")
			if err != nil {
				return err
			}
			began <- nil
			<-ending
			return rows.Close()
		})
	}()
	must(t, <-began)
	end = sync.OnceFunc(func() { close(ending); <-ended })
	t.Cleanup(end)
	return end
}

// Blocked queries hold all query connections, and 24 clients wait for one. The archive must still store, fsync,
// checkpoint and apply its retention. Afterwards each client gets its answer.
func TestQueriesForRareTopics(t *testing.T) {
	t.Parallel()
	const messages, size, retained = 200, 5000, 50 * 5000
	d := openFile(t, Options{checkpointBytes: 64 << 10, logBytes: 64 << 10}, newName(t))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // expires only if the test fails
	defer cancel()
	a, err := archive.New(d, archive.Options{Retention: archive.Retention{Bytes: retained, Age: time.Hour}, PruneAfter: make(chan struct{})})
	must(t, err)
	var all sync.WaitGroup
	defer all.Wait()
	defer cancel()
	for range maxQueryConns {
		defer holdQuery(t, d)()
	}
	all.Go(func() { _ = a.Run(ctx) })
	for i := range 24 {
		all.Go(func() {
			page, err := a.Query(t.Context(), archive.Query{Topic: archivetest.Topic, ContentTopics: []string{fmt.Sprint("/rare/", i)}})
			if err != nil || len(page.Rows) > 0 {
				t.Errorf("client %d: %v, %v", i, page, err)
			}
		})
	}

	before := d.checkpointEvents.Load()
	for i := range int64(messages) {
		m := &pb.WakuMessage{Payload: make([]byte, size), ContentTopic: "/common", Timestamp: &i}
		env, err := message.Seal(counters.Set{}, message.Format{}, archivetest.Topic, m, counters.Site{})
		must(t, err)
		must(t, a.Store(ctx, env))
	}
	must(t, a.Flush(ctx))
	must(t, d.Fsync(ctx))
	if s := a.Stats(); s.Stored != messages || s.Pruned == 0 || d.checkpointEvents.Load() == before {
		t.Errorf("%+v and %d checkpoints, want all stored, room made for them, and checkpoints", s, (d.checkpointEvents.Load()-before)/2)
	}
	must(t, a.Prune(ctx))
	if kept, err := d.Size(ctx); err != nil || kept.Bytes > retained {
		t.Errorf("kept %+v, %v, want at most %d bytes", kept, err, retained)
	}
}

// A Select that is cancelled while it scans a row must return all rows or an error, and not deadlock. A deadlock
// depends on exact timing, hence the many attempts.
func TestCancelAmidRows(t *testing.T) {
	testutil.Slow(t)
	const stored = 1000
	d, err := Open(t.Context(), newName(t)) // no cleanup: Close would wait for a query that hangs
	must(t, err)
	topictest.Fill(t, 0, stored, d)
	for i := range 2000 {
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			rows, err := d.Select(ctx, archive.Selection{Limit: stored})
			if err == nil && (len(rows) != stored || rows[stored-1].Damaged) {
				t.Errorf("%d rows without an error, want %d intact ones", len(rows), stored)
			}
		}()
		for start := time.Now(); time.Since(start) < time.Duration(100+i%200)*time.Microsecond; { // a sleep is too coarse
		}
		cancel()
		runtime.ReadMemStats(new(runtime.MemStats)) // preempts the query wherever it is
		select {
		case <-ended:
		case <-time.After(time.Minute):
			t.Fatalf("query %d does not end", i)
		}
	}
	must(t, d.Close())
}

// The WAL stays bounded although queries always overlap, as with a few busy clients. SQLite alone would
// never restart it.
func TestWALStaysBoundedWithOverlappingQueries(t *testing.T) {
	t.Parallel()
	const limit = 256 << 10
	d := openFile(t, Options{logBytes: limit, checkpointBytes: limit / 2, Interval: time.Hour}, newName(t))
	end, peak := holdQuery(t, d), int64(0)
	for i := range 200 { // writes about 20 times the limit
		mustInsert(t, d, []archive.Row{archivetest.Numbered(uint64(i), int64(i), 100)})
		must(t, d.flusher.wait())
		peak = max(peak, diskUsage(t, d.logPath))
		if d.queryGate.checkpointPending.Load() { // the next query would wait
			for end(); d.queryGate.checkpointPending.Load(); {
				runtime.Gosched()
			}
		}
		next := holdQuery(t, d)
		end()
		end = next
	}
	if peak > 2*limit {
		t.Errorf("the log took %d bytes, want at most %d", peak, 2*limit)
	}
}

// Checkpoint does not wait for a running query. The rest of the WAL is moved into the file when the query ends.
func TestCheckpointDoesNotWaitForQuery(t *testing.T) {
	t.Parallel()
	d := openFile(t, Options{}, newName(t))
	must(t, d.Checkpoint(t.Context()))
	end, empty := holdQuery(t, d), diskUsage(t, d.file)
	mustInsert(t, d, []archive.Row{archivetest.Numbered(1, 1, InlineBytes-1)}) // needs a new page
	must(t, d.Checkpoint(t.Context()))
	must(t, d.Fsync(t.Context()))
	for end(); d.queryGate.checkpointPending.Load(); {
		runtime.Gosched()
	}
	if size := diskUsage(t, d.file); size <= empty {
		t.Errorf("the file has %d bytes, as without the row", size)
	}
}

// With a retention by count or age, the files shrink and grow with the messages that are kept.
func TestFilesOfAPrunedArchive(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const size, kept, batch = 150_000, 100, 10 // 15 MB
	name := newName(t)
	d := openFile(t, Options{Pruned: true}, name)
	a, err := archive.New(d, archive.Options{Retention: archive.Retention{Count: kept}})
	must(t, err)
	peak, row := int64(0), archivetest.Numbered(0, 0, size)
	for i := range 4 * kept / batch {
		rows := make([]archive.Row, batch)
		for j := range rows {
			row.Key.Timestamp++
			row.Key.Hash[0], row.Key.Hash[1] = byte(i), byte(j)
			rows[j] = row
		}
		mustInsert(t, d, rows)
		must(t, d.flusher.wait())
		must(t, a.Prune(t.Context()))
		peak = max(peak, diskUsage(t, filepath.Dir(name)))
	}
	if peak > 2*kept*size {
		t.Errorf("%d bytes of messages took %d on the disk, want at most twice as many", kept*size, peak)
	}
	stored, err := d.Size(t.Context())
	must(t, err)
	if again := openFile(t, Options{}, name); d.storedBytes.Load() != stored.Bytes || again.storedBytes.Load() != stored.Bytes {
		t.Errorf("the limits are for %d bytes, and %d after Open, want %d", d.storedBytes.Load(), again.storedBytes.Load(), stored.Bytes)
	}
	if got, want := d.options.limits(10<<30), (limits{segmentBytes, logBytes, checkpointBytes}); got != want {
		t.Errorf("limits of a large archive: %+v, want %+v", got, want)
	}
}
