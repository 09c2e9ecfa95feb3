package postgres

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/archive/internal/topictest"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func mustOpen(t testing.TB, o Options, url string) *Database {
	t.Helper()
	d, err := o.Open(t.Context(), url)
	noError(t, err)
	t.Cleanup(func() { noError(t, d.Close()) })
	return d
}

// The archive must keep storing and pruning while long queries hold all reader connections and 24 clients wait for
// one. Afterwards each client gets its answer.
func TestQueriesForRareTopics(t *testing.T) {
	const messages, size, retained = 200, 5000, 50 * 5000
	d := mustOpen(t, Options{Timeout: time.Hour}, postgrestest.Database(t))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // expires only if the test hangs
	defer cancel()
	a, err := archive.New(d, archive.Options{Retention: archive.Retention{Bytes: retained, Age: time.Hour}, PruneAfter: make(chan struct{})})
	noError(t, err)
	var all sync.WaitGroup
	defer all.Wait()
	defer cancel()
	for range DefaultReaders {
		query, err := d.queryPool.Begin(ctx)
		noError(t, err)
		defer func() { _ = query.Rollback(t.Context()) }()
		_, err = query.Exec(ctx, "SELECT FROM messages")
		noError(t, err)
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

	for i := range int64(messages) {
		m := &pb.WakuMessage{Payload: make([]byte, size), ContentTopic: "/common", Timestamp: &i}
		env, err := message.Seal(counters.Set{}, message.Format{}, archivetest.Topic, m, counters.Site{})
		noError(t, err)
		noError(t, a.Store(ctx, env))
	}
	noError(t, a.Flush(ctx))
	if s := a.Stats(); s.Stored != messages || s.Pruned == 0 {
		t.Errorf("%+v, want all stored, and room made for them", s)
	}
	noError(t, a.Prune(ctx))
	if kept, err := d.Size(ctx); err != nil || kept.Bytes > retained {
		t.Errorf("kept %+v, %v, want at most %d bytes", kept, err, retained)
	}
}

// A query's cost must not grow with the archive, with or without planner statistics.
func TestQueryCostDoesNotGrowWithArchive(t *testing.T) {
	for name, prepare := range map[string]string{"without statistics": "", "with statistics": "ANALYZE messages"} {
		t.Run(name, func(t *testing.T) {
			if prepare == "" {
				testutil.Slow(t)
			}
			d := mustOpen(t, Options{Timeout: time.Hour}, postgrestest.Database(t))
			_, err := d.writePool.Exec(t.Context(), "ALTER TABLE messages SET (autovacuum_enabled = FALSE)")
			noError(t, err)
			analyzed := archive.Size{}
			topictest.RequireCostOfPage(t, d, func(s archive.Selection) int {
				size, err := d.Size(t.Context())
				noError(t, err)
				if size != analyzed {
					_, err = d.writePool.Exec(t.Context(), prepare)
					noError(t, err)
					analyzed = size
				}
				var plans []struct {
					Plan struct {
						Hit  int `json:"Shared Hit Blocks"`
						Read int `json:"Shared Read Blocks"`
					}
				}
				query, args := buildSelect(s)
				noError(t, d.queryPool.QueryRow(t.Context(),
					"EXPLAIN (ANALYZE, BUFFERS, FORMAT JSON) "+query, args...).Scan(&plans))
				return plans[0].Plan.Hit + plans[0].Plan.Read
			})
		})
	}
}

func BenchmarkTopics(b *testing.B) {
	testutil.Slow(b)
	topictest.Benchmark(b, func() archive.Backend { return mustOpen(b, Options{}, postgrestest.Database(b)) })
}

// The backend must work through PgBouncer in session mode, which by default refuses most startup parameters.
func TestSessionPooler(t *testing.T) {
	direct := postgrestest.Database(t)
	_, err := mustOpen(t, Options{}, direct).writePool.Exec(t.Context(), "CREATE SCHEMA other")
	noError(t, err)
	url := postgrestest.Pooled(t, direct, "pool_mode = session") + "&search_path=other"
	for range 2 { // the second round reuses PgBouncer's server connections
		d, model := mustOpen(t, Options{}, url), archive.NewMemory()
		noError(t, d.Join(t.Context(), message.Blake3, archive.Retention{Count: 1000}))
		topictest.Fill(t, 0, 100, d, model)
		topictest.RequireSame(t, d, model, topictest.Selections()["several/forward"])
		if wait, err := d.MayPrune(t.Context()); wait != 0 || err != nil {
			t.Errorf("may prune after %v, %v", wait, err)
		}
		var settings string
		noError(t, d.writePool.QueryRow(t.Context(), `SELECT concat_ws(' ', current_schema(), current_setting('statement_timeout'),
			current_setting('idle_in_transaction_session_timeout'))`).Scan(&settings))
		if want := "other 10s 10s"; settings != want {
			t.Errorf("settings %q, want %q", settings, want)
		}
		noError(t, d.Close())
	}
}

// When the index migration is rerun, it waits for a table lock such as pg_dump's. It must not block inserts meanwhile.
func TestRestartedIndexBuildBlocksNoNode(t *testing.T) {
	url := postgrestest.Database(t)
	running := mustOpen(t, Options{}, url)
	_, err := running.writePool.Exec(t.Context(), "DELETE FROM messages_version WHERE version_id = 5")
	noError(t, err)
	dump, err := running.queryPool.Begin(t.Context())
	noError(t, err)
	defer func() { _ = dump.Rollback(t.Context()) }()
	_, err = dump.Exec(t.Context(), "LOCK messages IN ACCESS SHARE MODE")
	noError(t, err)
	migrated := make(chan error, 1)
	go func() {
		d, err := Open(t.Context(), url)
		if err == nil {
			err = d.Close()
		}
		migrated <- err
	}()
	for waiting := false; !waiting; {
		noError(t, running.writePool.QueryRow(t.Context(), `SELECT EXISTS (SELECT FROM pg_stat_activity
			WHERE datname = current_database() AND wait_event_type = 'Lock') FROM pg_sleep(0.01)`).Scan(&waiting))
		if len(migrated) > 0 {
			t.Fatalf("the migration did not wait: %v", <-migrated)
		}
	}
	_, err = running.writePool.Exec(t.Context(), "DO $$ BEGIN LOCK messages IN ROW EXCLUSIVE MODE NOWAIT; END $$") // an insert's lock
	noError(t, err)
	noError(t, dump.Rollback(t.Context()))
	noError(t, <-migrated)

	// Creating an archive in the first schema of search_path must not drop the index in the second schema.
	_, err = running.writePool.Exec(t.Context(), "CREATE SCHEMA other")
	noError(t, err)
	mustOpen(t, Options{}, url+"&search_path=other,public")
	var indexes int
	noError(t, running.writePool.QueryRow(t.Context(), "SELECT count(*) FROM pg_index JOIN pg_class ON oid = indexrelid WHERE relname = 'messages_by_topics' AND indisvalid").Scan(&indexes))
	if indexes != 2 {
		t.Errorf("%d valid indexes, want one in each schema", indexes)
	}
}
