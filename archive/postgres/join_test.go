package postgres_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/postgres"
	"github.com/msgpath/msgpath/internal/postgrestest"
	"github.com/msgpath/msgpath/message"
)

var (
	keepAll = archive.Retention{}
	keepTwo = archive.Retention{Count: 2}

	// brisk renews a claim every 100 ms, and holds off for 500 ms.
	brisk = postgres.Options{Timeout: time.Second, Logger: slog.New(slog.DiscardHandler)}
	// sluggish renews a claim only when MayPrune is called, and holds off for longer than a test.
	sluggish = postgres.Options{Timeout: 10 * time.Hour, Logger: brisk.Logger}
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func requireError(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, want := range parts {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("error %v, want one containing %q", err, want)
		}
	}
}

// node is a database that has joined, and the archive that prunes it.
type node struct {
	*postgres.Database
	archive *archive.Archive
}

func joined(t *testing.T, o postgres.Options, url string, r archive.Retention) node {
	t.Helper()
	d := openWith(t, o, url)
	must(t, d.Join(t.Context(), message.Blake3, r))
	a, err := archive.New(d, archive.Options{Retention: r})
	must(t, err)
	return node{d, a}
}

func (n node) fill(t *testing.T) {
	t.Helper()
	(<-insert(t.Context(), n.Database, rows(0, 10))).requireFresh(t, 10)
}

func (n node) requireHeldOff(t *testing.T) {
	t.Helper()
	if wait, err := n.MayPrune(t.Context()); err != nil || wait <= 0 {
		t.Fatalf("may prune after %v, %v, want to wait", wait, err)
	}
}

// cutClaims ends the sessions that hold claims, as the end of their processes does.
func cutClaims(t *testing.T, url string) {
	t.Helper()
	const holders = ` FROM pg_locks WHERE locktype = 'advisory' AND database = (SELECT oid FROM pg_database WHERE datname = current_database())`
	conn := connect(t, url)
	exec(t, conn, "SELECT pg_terminate_backend(pid)"+holders)
	for left := 1; left > 0; {
		must(t, conn.QueryRow(t.Context(), "SELECT count(*)"+holders).Scan(&left))
	}
}

func TestHashIsRecorded(t *testing.T) {
	t.Parallel()
	url := postgrestest.Database(t)
	must(t, joined(t, sluggish, url, keepAll).Close())
	d := open(t, url)
	requireError(t, d.Join(t.Context(), message.WakuSHA256, keepAll), "--hash blake3, not waku-sha256", "DELETE FROM messages_settings")
	exec(t, connect(t, url), "DELETE FROM messages_settings")
	must(t, d.Join(t.Context(), message.WakuSHA256, keepAll))
}

// Messages of an earlier release decide, and a node that they refuse records nothing.
func TestHashIsInferred(t *testing.T) {
	t.Parallel()
	url := postgrestest.Database(t)
	d := open(t, url)
	node{Database: d}.fill(t)
	requireError(t, d.Join(t.Context(), message.WakuSHA256, keepAll), "hash blake3, not waku-sha256")
	must(t, d.Join(t.Context(), message.Blake3, keepAll))
}

// slowInsertsSQL makes the transactions of nodes that join overlap.
const slowInsertsSQL = `CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.05); RETURN NULL; END';
	CREATE TRIGGER slow AFTER INSERT ON messages_claims FOR EACH ROW EXECUTE FUNCTION slow();
	CREATE TRIGGER slow AFTER INSERT ON messages_settings FOR EACH ROW EXECUTE FUNCTION slow()`

// Of nodes that start at once on a new database and disagree, those of exactly one opinion run.
func TestJoinTogether(t *testing.T) {
	hashes := [2]message.Algorithm{message.Blake3, message.WakuSHA256}
	for name, join := range map[string]func(*testing.T, *postgres.Database, int) error{
		"--hash": func(t *testing.T, d *postgres.Database, side int) error {
			return d.Join(t.Context(), hashes[side], keepAll)
		},
		"--retain-count": func(t *testing.T, d *postgres.Database, side int) error {
			return d.Join(t.Context(), message.Blake3, archive.Retention{Count: int64(side)})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := postgrestest.Database(t)
			var errs [6]error
			var nodes sync.WaitGroup
			begin := make(chan struct{})
			for i := range errs {
				d := openWith(t, postgres.Options{Timeout: 5 * time.Second}, url)
				nodes.Go(func() { <-begin; errs[i] = join(t, d, i%2) })
			}
			exec(t, connect(t, url), slowInsertsSQL)
			close(begin)
			nodes.Wait()
			winner := 0
			if errs[0] != nil {
				winner = 1
			}
			for i, err := range errs {
				if i%2 == winner {
					must(t, err)
				} else {
					requireError(t, err, name)
				}
			}
		})
	}
}

func TestRetentionConflict(t *testing.T) {
	for name, c := range map[string]struct {
		first, second archive.Retention
		want          []string
	}{
		"deletes more": {keepAll, keepTwo, []string{"this node has --retain-count 2, but process ", "with no --retain-age", "stop all nodes"}},
		"keeps all":    {keepTwo, keepAll, []string{"this node has no --retain-age", "with --retain-count 2:"}},
		"age":          {archive.Retention{Age: time.Hour}, archive.Retention{Age: 2 * time.Hour}, []string{"has --retain-age 2h0m0s,", "with --retain-age 1h0m0s:"}},
		"size":         {archive.Retention{Bytes: 10 << 30}, archive.Retention{Bytes: 1500}, []string{"has --retain-size 1500B,", "with --retain-size 10GiB:"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := postgrestest.Database(t)
			first := joined(t, sluggish, url, c.first)
			c.first.Interval = time.Hour // which changes nothing about what is kept
			peer := joined(t, sluggish, url, c.first)
			must(t, first.Close())
			second := openWith(t, postgres.Options{Timeout: 3 * time.Second}, url)
			err := second.Join(t.Context(), message.Blake3, c.second)
			requireError(t, err, c.want...)
			if wait, own := peer.MayPrune(t.Context()); !errors.Is(err, postgres.ErrRetention) || wait != 0 || own != nil {
				t.Fatalf("refused with %v; the running node may prune after %v, %v", err, wait, own)
			}

			// Once all have stopped, the new retention applies at once.
			must(t, peer.Close())
			must(t, second.Join(t.Context(), message.Blake3, c.second))
			if wait, err := second.MayPrune(t.Context()); wait != 0 || err != nil {
				t.Errorf("may prune after %v, %v", wait, err)
			}
		})
	}
}

// A node starts with a new retention after its predecessor ended without a word, and prunes soon.
func TestRetentionAfterACrash(t *testing.T) {
	for name, end := range map[string]func(*testing.T, string){
		"killed": cutClaims,
		"vanished": func(t *testing.T, url string) { // its session stays, and its lease has passed
			exec(t, connect(t, url), "UPDATE messages_claims SET lease = '0s'")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := postgrestest.Database(t)
			joined(t, sluggish, url, keepAll).fill(t)
			end(t, url)
			began := time.Now()
			o := postgres.Options{Timeout: 6 * time.Second, Logger: brisk.Logger} // its statements must outlast a pause of the machine
			next := joined(t, o, url, keepTwo)
			must(t, next.archive.Prune(t.Context()))
			if took := time.Since(began); took < o.Timeout/2 {
				t.Errorf("pruned after %v, before the other node could return", took)
			}
			requireSize(t, next.Database, 2)
			must(t, next.Ready())
		})
	}
}

// A node starts in the moment in which a running one has lost its connection. It deletes nothing, and
// is not ready once the other is back.
func TestClaimReturns(t *testing.T) {
	t.Parallel()
	url := postgrestest.Database(t)
	first := joined(t, sluggish, url, keepAll)
	first.fill(t)
	cutClaims(t, url)
	second := joined(t, sluggish, url, keepTwo)
	second.requireHeldOff(t)

	_, err := first.MayPrune(t.Context())
	requireError(t, err, "--retain-count 2")
	requireError(t, second.archive.Prune(t.Context()), "keeps all")
	requireError(t, second.Ready(), "keeps all")
	must(t, first.Ready())
	requireSize(t, first.Database, 10)

	must(t, first.Close())
	must(t, second.archive.Prune(t.Context()))
	must(t, second.Ready())
	requireSize(t, second.Database, 2)
}

// A node renews its claim by itself after a restart of the server, and prunes nothing meanwhile.
func TestClaimAfterARestart(t *testing.T) {
	t.Parallel()
	server, log := postgrestest.Start(t), make(records, 100)
	first := joined(t, postgres.Options{Timeout: 2 * time.Second, Logger: slog.New(log)}, server.URL(), keepTwo)
	must(t, first.archive.Prune(t.Context())) // the first pass begins with the recount
	must(t, server.Stop())
	log.await(t, "archive cannot renew its retention claim, and deletes nothing meanwhile")
	requireError(t, first.archive.Prune(t.Context()), "renew claim")
	must(t, server.Start(t.Context()))
	log.await(t, "archive has its retention claim again")
	requireError(t, openWith(t, brisk, server.URL()).Join(t.Context(), message.Blake3, keepAll), "--retain-count 2")
}

// After a start of the server, a node that ran before has its whole lease to return.
func TestClaimIsAwaitedAfterARestart(t *testing.T) {
	t.Parallel()
	url := postgrestest.Database(t)
	joined(t, sluggish, url, keepAll)
	cutClaims(t, url)
	exec(t, connect(t, url), "UPDATE messages_claims SET renewed = pg_postmaster_start_time() - interval '1s'")
	second := joined(t, brisk, url, keepTwo)
	ctx, cancel := context.WithTimeout(t.Context(), brisk.Timeout) // twice the grace period
	defer cancel()
	if err := second.archive.Prune(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("prune: %v, want that it waits", err)
	}
}

func TestReadOnlyClaimsNothing(t *testing.T) {
	t.Parallel()
	url := postgrestest.Database(t)
	d := open(t, url)
	must(t, openWith(t, postgres.Options{ReadOnly: true}, url).Join(t.Context(), message.WakuSHA256, keepTwo))
	must(t, d.Join(t.Context(), message.Blake3, keepAll))
	joined(t, postgres.Options{ReadOnly: true}, url, keepTwo)
}

// Advisory locks belong to the database, but each schema has an archive of its own.
func TestSchemasDoNotConflict(t *testing.T) {
	t.Parallel()
	url := postgrestest.Database(t)
	exec(t, connect(t, url), "CREATE SCHEMA other")
	joined(t, sluggish, url, keepAll)
	must(t, open(t, url+"&search_path=other").Join(t.Context(), message.WakuSHA256, keepTwo))
}
