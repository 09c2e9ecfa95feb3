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
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
	"github.com/msgpath/msgpath/message"
)

var (
	keepAll = archive.Retention{}
	keepTwo = archive.Retention{Count: 2}

	// Each node publishes its retention as a claim: a database row with a lease, plus an advisory lock. With
	// fastRenew, a node renews its claim every 100 ms. Before pruning, it waits a grace period of 500 ms for a
	// disconnected node with a different retention to return.
	fastRenew = postgres.Options{Timeout: time.Second, Logger: slog.New(slog.DiscardHandler)}
	// With slowRenew, only MayPrune renews the claim, and the grace period outlasts the test.
	slowRenew = postgres.Options{Timeout: 10 * time.Hour, Logger: fastRenew.Logger}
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

// node is a Database on which Join was called, and the Archive that prunes it.
type node struct {
	*postgres.Database
	archive *archive.Archive
}

func joinNode(t *testing.T, o postgres.Options, url string, r archive.Retention) node {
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

func (n node) requirePruneWaits(t *testing.T) {
	t.Helper()
	if wait, err := n.MayPrune(t.Context()); err != nil || wait <= 0 {
		t.Fatalf("may prune after %v, %v, want to wait", wait, err)
	}
}

// killClaimSessions terminates the sessions that hold claims, as if their nodes were killed.
func killClaimSessions(t *testing.T, url string) {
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
	must(t, joinNode(t, slowRenew, url, keepAll).Close())
	d := open(t, url)
	requireError(t, d.Join(t.Context(), message.WakuSHA256, keepAll), "--hash blake3, not waku-sha256", "DELETE FROM messages_settings")
	exec(t, connect(t, url), "DELETE FROM messages_settings")
	must(t, d.Join(t.Context(), message.WakuSHA256, keepAll))
}

// Earlier releases recorded no hash algorithm, so Join infers it from the messages. A failed Join must not record its
// own algorithm.
func TestHashIsInferred(t *testing.T) {
	t.Parallel()
	url := postgrestest.Database(t)
	d := open(t, url)
	node{Database: d}.fill(t)
	requireError(t, d.Join(t.Context(), message.WakuSHA256, keepAll), "hash blake3, not waku-sha256")
	must(t, d.Join(t.Context(), message.Blake3, keepAll))
}

// slowInsertsSQL makes the transactions of concurrent Join calls overlap.
const slowInsertsSQL = `CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.05); RETURN NULL; END';
	CREATE TRIGGER slow AFTER INSERT ON messages_claims FOR EACH ROW EXECUTE FUNCTION slow();
	CREATE TRIGGER slow AFTER INSERT ON messages_settings FOR EACH ROW EXECUTE FUNCTION slow()`

// If two groups of nodes with conflicting settings join a new database at once, exactly one group succeeds.
func TestConcurrentJoinsWithConflictingSettings(t *testing.T) {
	hashes := [2]message.Algorithm{message.Blake3, message.WakuSHA256}
	for name, join := range map[string]func(*testing.T, *postgres.Database, int) error{
		"--hash": func(t *testing.T, d *postgres.Database, group int) error {
			return d.Join(t.Context(), hashes[group], keepAll)
		},
		"--retain-count": func(t *testing.T, d *postgres.Database, group int) error {
			return d.Join(t.Context(), message.Blake3, archive.Retention{Count: int64(group)})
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
			first := joinNode(t, slowRenew, url, c.first)
			c.first.Interval = time.Hour // a different Interval is no conflict
			peer := joinNode(t, slowRenew, url, c.first)
			must(t, first.Close())
			second := openWith(t, postgres.Options{Timeout: 3 * time.Second}, url)
			err := second.Join(t.Context(), message.Blake3, c.second)
			requireError(t, err, c.want...)
			if wait, peerErr := peer.MayPrune(t.Context()); !errors.Is(err, postgres.ErrRetention) || wait != 0 || peerErr != nil {
				t.Fatalf("refused with %v; the running node may prune after %v, %v", err, wait, peerErr)
			}

			// Once the old nodes have stopped, the new retention applies at once.
			must(t, peer.Close())
			must(t, second.Join(t.Context(), message.Blake3, c.second))
			if wait, err := second.MayPrune(t.Context()); wait != 0 || err != nil {
				t.Errorf("may prune after %v, %v", wait, err)
			}
		})
	}
}

// After a node crashes, a node with a different retention can join, and prunes after the grace period.
func TestRetentionAfterACrash(t *testing.T) {
	for name, end := range map[string]func(*testing.T, string){
		"killed": killClaimSessions,
		"vanished": func(t *testing.T, url string) { // the session stays open, but the lease expires
			exec(t, connect(t, url), "UPDATE messages_claims SET lease = '0s'")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url := postgrestest.Database(t)
			joinNode(t, slowRenew, url, keepAll).fill(t)
			end(t, url)
			began := time.Now()
			o := postgres.Options{Timeout: 6 * time.Second, Logger: fastRenew.Logger} // long, for loaded machines
			next := joinNode(t, o, url, keepTwo)
			must(t, next.archive.Prune(t.Context()))
			if took := time.Since(began); took < o.Timeout/2 {
				t.Errorf("pruned after %v, before the other node could return", took)
			}
			requireSize(t, next.Database, 2)
			must(t, next.Ready())
		})
	}
}

// While the first node is disconnected, a second joins with a different retention. The second node must delete
// nothing, and must stop being ready once the first reconnects.
func TestRetentionConflictAfterReconnect(t *testing.T) {
	t.Parallel()
	url := postgrestest.Database(t)
	first := joinNode(t, slowRenew, url, keepAll)
	first.fill(t)
	killClaimSessions(t, url)
	second := joinNode(t, slowRenew, url, keepTwo)
	second.requirePruneWaits(t)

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

// A node prunes nothing while the server is down, and renews its claim by itself afterwards.
func TestClaimAfterARestart(t *testing.T) {
	t.Parallel()
	server, log := postgrestest.Start(t), make(logChan, 100)
	first := joinNode(t, postgres.Options{Timeout: 2 * time.Second, Logger: slog.New(log)}, server.URL(), keepTwo)
	must(t, first.archive.Prune(t.Context())) // finish the initial row count while the server is up
	must(t, server.Stop())
	log.await(t, "archive cannot renew its retention claim, and deletes nothing meanwhile")
	requireError(t, first.archive.Prune(t.Context()), "renew claim")
	must(t, server.Start(t.Context()))
	log.await(t, "archive has its retention claim again")
	requireError(t, openWith(t, fastRenew, server.URL()).Join(t.Context(), message.Blake3, keepAll), "--retain-count 2")
}

// After a server restart, pruning waits a whole lease for other nodes to reconnect, not just the grace period.
func TestClaimIsAwaitedAfterARestart(t *testing.T) {
	t.Parallel()
	url := postgrestest.Database(t)
	joinNode(t, slowRenew, url, keepAll)
	killClaimSessions(t, url)
	exec(t, connect(t, url), "UPDATE messages_claims SET renewed = pg_postmaster_start_time() - interval '1s'")
	second := joinNode(t, fastRenew, url, keepTwo)
	ctx, cancel := context.WithTimeout(t.Context(), fastRenew.Timeout) // twice the grace period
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
	joinNode(t, postgres.Options{ReadOnly: true}, url, keepTwo)
}

// Archives in different schemas are independent, although advisory locks are database-wide.
func TestSchemasDoNotConflict(t *testing.T) {
	t.Parallel()
	url := postgrestest.Database(t)
	exec(t, connect(t, url), "CREATE SCHEMA other")
	joinNode(t, slowRenew, url, keepAll)
	must(t, open(t, url+"&search_path=other").Join(t.Context(), message.WakuSHA256, keepTwo))
}
