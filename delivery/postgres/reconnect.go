package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// The application may have used pgx's classic constructors, or New2 and Connect2. The functions below must use the
// same kind, because NewWithConfig and ConnectConfig panic for a Config from New2 or Connect2. pgx does not yet
// promise that New2 and Connect2 are stable, so check this file whenever pgx is updated.

// poolOfOneLike returns a new, empty pool that has the settings and hooks of pool, but at most one connection.
func poolOfOneLike(ctx context.Context, pool *pgxpool.Pool) (*pgxpool.Pool, error) {
	config := pool.Config() // a deep copy
	if options := config.New2Options; options != nil {
		options.MaxConns = 1
		// Use pointers to 0, because nil would keep the values from the connection string.
		options.MinConns, options.MinIdleConns = new(int32(0)), new(int32(0))
		return pgxpool.New2(ctx, config.ConnString(), *options)
	}
	config.MaxConns = 1
	config.MinConns, config.MinIdleConns = 0, 0
	return pgxpool.NewWithConfig(ctx, config)
}

// connectLike opens a connection with the settings and hooks of conn. If conn is from a pool, the pool's hooks do
// not run.
func connectLike(ctx context.Context, conn *pgx.Conn) (*pgx.Conn, error) {
	config := conn.Config()
	if options := config.Connect2Options; options != nil {
		return pgx.Connect2(ctx, config.ConnString(), *options)
	}
	return pgx.ConnectConfig(ctx, config)
}
