package postgres

import (
	"context"
	"database/sql"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/msgpath/msgpath/internal/testutil/postgrestest"
)

// withMinimums adds pool sizes to a connection string. poolOfOneLike must override them.
const withMinimums = "&pool_max_conns=4&pool_min_conns=2&pool_min_idle_conns=2"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// nameSession is an application's hook, whose effect requireHookedOutside looks for.
func nameSession(ctx context.Context, conn *pgx.Conn) error {
	_, err := conn.Exec(ctx, "SET application_name = hooked")
	return err
}

// requireHookedOutside opens and closes a connection outside the pool of c, and requires that nameSession has run on it.
func requireHookedOutside[Tx any](t *testing.T, c client[Tx]) {
	t.Helper()
	must(t, c.transact(t.Context(), beginOptions{}, func(Tx) error { return nil })) // lets a sqlClient learn its driver
	conn, disconnect, err := c.connectOutside(t.Context())
	must(t, err)
	defer disconnect()
	var name string
	must(t, conn.QueryRow(t.Context(), "SHOW application_name").Scan(&name))
	if name != "hooked" {
		t.Errorf("the session is named %q: the application's hook has not run", name)
	}
}

func TestConnectOutsidePool(t *testing.T) {
	t.Parallel()
	url := postgrestest.Database(t) + withMinimums
	for name, open := range map[string]func(ctx context.Context, beforeClose func(*pgx.Conn)) (*pgxpool.Pool, error){
		"NewWithConfig": func(ctx context.Context, beforeClose func(*pgx.Conn)) (*pgxpool.Pool, error) {
			config, err := pgxpool.ParseConfig(url)
			if err != nil {
				return nil, err
			}
			config.MinConns, config.AfterConnect, config.BeforeClose = 3, nameSession, beforeClose
			return pgxpool.NewWithConfig(ctx, config)
		},
		"New2": func(ctx context.Context, beforeClose func(*pgx.Conn)) (*pgxpool.Pool, error) {
			return pgxpool.New2(ctx, url, pgxpool.Options{MinConns: new(int32(3)), AfterConnect: nameSession, BeforeClose: beforeClose})
		},
	} {
		t.Run(name, func(t *testing.T) {
			var closed atomic.Int64
			pool, err := open(t.Context(), func(*pgx.Conn) { closed.Add(1) })
			must(t, err)
			defer pool.Close()
			requireHookedOutside(t, New(pool).client)
			if n := closed.Load(); n != 1 {
				t.Errorf("BeforeClose has run %d times, want once", n)
			}
			config := pool.Config()
			if config.MaxConns != 4 || config.MinConns != 3 || config.MinIdleConns != 2 {
				t.Errorf("the application's configuration has changed to %+v", config)
			}
			if o := config.New2Options; o != nil && (o.MaxConns != 0 || *o.MinConns != 3 || o.MinIdleConns != nil) {
				t.Errorf("the application's options have changed to %+v", o)
			}
		})
	}
}

func TestConnectOutsideSQL(t *testing.T) {
	t.Parallel()
	url := postgrestest.Database(t)
	hooked := pgx.ConnectOptions2{AfterConnect: nameSession}
	pool, err := pgxpool.New2(t.Context(), url+withMinimums, pgxpool.Options{Connection: hooked})
	must(t, err)
	defer pool.Close()
	for name, db := range map[string]*sql.DB{
		"OpenDB2":                stdlib.OpenDB2(url, stdlib.Options2{Connection: hooked}),
		"OpenDBFromPool of New2": stdlib.OpenDBFromPool(pool),
	} {
		t.Run(name, func(t *testing.T) {
			defer db.Close()
			requireHookedOutside(t, NewSQL(db).client)
		})
	}
}
