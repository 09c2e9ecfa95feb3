package postgres_test

import (
	"context"
	"errors"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/postgres"
	"github.com/msgpath/msgpath/internal/testutil"
	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

func TestHandlerIgnoresContext(t *testing.T) { onBoth(t, ignoresContext, ignoresContext) }

// When its context ends, a transaction gives up its locks and the pool's only connection, whatever
// the handler is doing.
func ignoresContext[Tx any](t *testing.T, c client[Tx], url string) {
	a, other := c.start(t, url+"&pool_max_conns=1"), c.start(t, url)
	a.run("CREATE TABLE effects (n INTEGER)")
	detached := context.Background()
	var n byte
	for name, transact := range transactions[Tx]() {
		for doing, hang := range map[string]func(tx Tx, begun func()){
			"nothing":        func(_ Tx, begun func()) { begun() },
			"long statement": func(tx Tx, begun func()) { begun(); _ = a.exec(detached, tx, "SELECT pg_sleep(600)") },
			"many statements": func(tx Tx, begun func()) {
				for begun(); a.exec(detached, tx, "INSERT INTO effects VALUES (2)") == nil; {
				}
			},
		} {
			n++
			id := a.lease(n)
			ctx, cancel := context.WithCancel(t.Context())
			begun, released, ended := make(chan struct{}), make(chan struct{}), make(chan error, 1)
			var lateErr error
			go func() {
				ended <- transact(a, ctx, id, func(tx Tx) error {
					err := a.exec(detached, tx, "INSERT INTO effects VALUES (1)")
					hang(tx, func() { close(begun) })
					select {
					case <-released:
					case <-t.Context().Done():
					}
					lateErr = a.exec(detached, tx, "INSERT INTO effects VALUES (3)")
					return err
				})
			}()
			<-begun
			if doing == "long statement" {
				other.run(awaitSleeper)
			}
			cancel()
			a.complete(id)
			close(released)
			if err := <-ended; !errors.Is(err, context.Canceled) || lateErr == nil {
				t.Errorf("%s, doing %s: the transaction ended with %v, and a late statement with %v", name, doing, err, lateErr)
			}
		}
	}
	a.require("SELECT n::text FROM effects", "[]")
}

// A statement is cancelled even if the handler never reads its rows, and so never sees the connection fail.
func TestCancelWithUnreadRows(t *testing.T) {
	t.Parallel()
	a := viaPgx.start(t, postgrestest.Database(t))
	id := a.lease(1)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if err := a.db.TransactMessage(ctx, token, id, func(tx pgx.Tx) error {
		// The first rows fill the server's buffer, so Query returns.
		rows, err := tx.Query(waitContext(t), "SELECT repeat('x', 20000) FROM generate_series(1, 3) UNION ALL SELECT pg_sleep(600)::text")
		check(t, err)
		defer rows.Close()
		a.run(awaitSleeper)
		cancel()
		a.complete(id)
		return nil
	}); !errors.Is(err, context.Canceled) {
		t.Errorf("the transaction ended with %v", err)
	}
}

// awaitSleeper returns when another session of the database is in pg_sleep.
const awaitSleeper = `DO $$ BEGIN
	WHILE NOT EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND datname = current_database()) LOOP
		PERFORM pg_sleep(0.005), pg_stat_clear_snapshot();
	END LOOP;
END $$`

// vanishing simulates a client machine that disappears: the server is told the deadline, but the client does nothing
// when it passes. A deadline under 4 s could pass during a pause of a busy test machine.
type vanishing struct{ context.Context }

func (vanishing) Deadline() (time.Time, bool) { return time.Now().Add(4 * time.Second), true }

func TestVanishedMachine(t *testing.T) { onBoth(t, vanishedMachine, vanishedMachine) }

// The server ends the transactions of a machine that vanishes between statements or during one.
func vanishedMachine[Tx any](t *testing.T, c client[Tx], url string) {
	a, other := c.start(t, url+"&pool_max_conns=8"), c.start(t, url)
	var machine sync.WaitGroup
	defer machine.Wait()
	testCtx, end := context.WithCancel(t.Context())
	defer end()
	var ids []int64
	for name, transact := range transactions[Tx]() {
		for _, last := range []string{"SELECT", "SELECT pg_sleep(600)"} {
			id := other.lease(byte(len(ids)))
			ids = append(ids, id)
			holding := make(chan error, 2)
			machine.Go(func() {
				holding <- transact(a, vanishing{testCtx}, id, func(tx Tx) error {
					holding <- nil
					_ = a.exec(testCtx, tx, last)
					<-testCtx.Done()
					return testCtx.Err()
				})
			})
			if err := <-holding; err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
	}
	for _, id := range ids {
		other.complete(id)
	}
}

// The server ends the transaction of a machine that vanishes while it sends a result.
func TestClientVanishesDuringResult(t *testing.T) {
	testutil.Slow(t)
	postgrestest.Require(t)
	if runtime.GOOS != "linux" {
		t.Skip("only servers on Linux have tcp_user_timeout")
	}
	server, err := postgrestest.Options{Port: testutil.ReservePort(t).Port}.Launch(t.Context())
	check(t, err)
	t.Cleanup(func() { check(t, server.Close()) })
	a, other := viaPgx.start(t, regexp.MustCompile("host=[^&]*").ReplaceAllString(server.URL(), "host=127.0.0.1")), viaPgx.start(t, server.URL())
	for name, transact := range transactions[pgx.Tx]() {
		id := other.lease(byte(len(name)))
		if transact(a, vanishing{t.Context()}, id, func(tx pgx.Tx) error {
			rows, err := tx.Query(t.Context(), "SELECT repeat('x', 100000) FROM generate_series(1, 10000)")
			check(t, err)
			defer rows.Close()
			other.complete(id)
			return nil
		}) == nil {
			t.Errorf("%s was committed", name)
		}
	}
}

// beforeCommit is a tracer that runs before each commit.
type beforeCommit func()

func (f beforeCommit) TraceQueryStart(ctx context.Context, _ *pgx.Conn, q pgx.TraceQueryStartData) context.Context {
	if strings.EqualFold(q.SQL, "COMMIT") {
		f()
	}
	return ctx
}

func (beforeCommit) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

func TestClientVanishesDuringMigrate(t *testing.T) { onBoth(t, vanishedInMigrate, vanishedInMigrate) }

func vanishedInMigrate[Tx any](t *testing.T, c client[Tx], url string) {
	other := c.open(t, url, postgres.Options{}, nil)
	otherErr := errors.New("the first process has not reached its commit")
	a := c.open(t, url, postgres.Options{}, beforeCommit(func() { otherErr = other.db.Migrate(waitContext(t)) }))
	if err := a.db.Migrate(vanishing{t.Context()}); err == nil || otherErr != nil {
		t.Fatalf("got errors %v and %v, want the first process to fail and the second to migrate", err, otherErr)
	}
	other.migrate().complete(other.lease(1))
}

// afterCommit is a tracer that runs after each commit.
type afterCommit func()

func (afterCommit) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	return ctx
}

func (f afterCommit) TraceQueryEnd(_ context.Context, _ *pgx.Conn, q pgx.TraceQueryEndData) {
	if q.CommandTag.String() == "COMMIT" {
		f()
	}
}

func TestContextEndsWithCommit(t *testing.T) { onBoth(t, contextEndsWithCommit, contextEndsWithCommit) }

// If the context ends right after the commit, the transaction succeeds, and the next one does not get its closed
// connection.
func contextEndsWithCommit[Tx any](t *testing.T, c client[Tx], url string) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	a := c.open(t, url+"&pool_max_conns=1", postgres.Options{}, afterCommit(cancel))
	// database/sql pings a connection that has not been reused within a second, which would hide a closed one.
	_ = a.begin(func(Tx) error { return errors.New("roll back") })
	check(t, a.db.Transact(ctx, func(tx Tx) error { return a.exec(ctx, tx, "CREATE TABLE effects AS SELECT 'one' AS n") }))
	a.require("SELECT n FROM effects", "[one]")
}

func TestReadOnlyServer(t *testing.T) { onBoth(t, readOnlyServer, readOnlyServer) }

// Connections that were made to a read-only server stay read-only, so they are dropped.
func readOnlyServer[Tx any](t *testing.T, c client[Tx], url string) {
	const connections = 2
	primary, ctx := c.start(t, url+"&pool_max_conns=1"), t.Context()
	id := primary.lease(1)
	for name, path := range map[string]struct {
		write    func(a *app[Tx]) error
		failures int
	}{
		"Accept": {func(a *app[Tx]) error {
			_, err := a.db.Accept(ctx, primary.queue, func() []delivery.Entry { return []delivery.Entry{entry(1)} })
			return err
		}, 1},
		"Renew": {func(a *app[Tx]) error { return a.db.Renew(ctx, token, time.Hour) }, 1},
		"Claim": {func(a *app[Tx]) error {
			return a.db.TransactOwn(ctx, func(tx Tx) error {
				_, err := a.db.Claim(ctx, tx, primary.queue, delivery.Claim{Token: token, Limit: 1, Lease: time.Hour})
				return err
			})
		}, 1},
		"Transact": {func(a *app[Tx]) error {
			return a.db.Transact(ctx, func(tx Tx) error { return a.exec(ctx, tx, "DELETE FROM delivery_history") })
		}, connections},
		"TransactMessage": {func(a *app[Tx]) error {
			return a.db.TransactMessage(ctx, token, id, func(Tx) error { return nil })
		}, connections},
	} {
		primary.run(alterDatabase("SET default_transaction_read_only = on"))
		a := c.open(t, url, postgres.Options{}, nil)
		check(t, a.begin(func(Tx) error { _, err := a.db.Status(ctx); return err })) // takes two connections
		primary.run(alterDatabase("RESET default_transaction_read_only"))
		failures := 0
		for ; failures <= connections && path.write(a) != nil; failures++ {
		}
		if failures != path.failures {
			t.Errorf("%s failed %d times, want %d", name, failures, path.failures)
		}
	}
}

// With pgx, Enqueue closes the connection of the application's transaction if the session is read-only, but not if only
// the transaction is.
func TestEnqueueOnReadOnlyServer(t *testing.T) {
	db, pool, queue := open(t)
	dropped := func(o pgx.TxOptions, prepare string) bool {
		conn, err := pool.Acquire(t.Context())
		check(t, err)
		defer conn.Release()
		_, err = conn.Exec(t.Context(), prepare)
		check(t, err)
		if pgx.BeginTxFunc(t.Context(), conn, o, func(tx pgx.Tx) error {
			_, err := db.Put(t.Context(), tx, queue, []delivery.Entry{entry(1)})
			return err
		}) == nil {
			t.Error("a read-only transaction has stored a message")
		}
		// Before version 14 the server does not say whether it is read-only.
		return conn.Conn().IsClosed() && (o.AccessMode == "" || conn.Conn().PgConn().ParameterStatus("in_hot_standby") != "")
	}
	if dropped(pgx.TxOptions{AccessMode: pgx.ReadOnly}, "SELECT") {
		t.Error("the connection of a read-only transaction was dropped")
	}
	if !dropped(pgx.TxOptions{}, "SET default_transaction_read_only = on") {
		t.Error("a read-only connection was kept")
	}
}
