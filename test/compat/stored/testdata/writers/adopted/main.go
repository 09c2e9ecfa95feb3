// Command adopted stores a message without a key, and then its copy with a key, at a file path or PostgreSQL URL.
package main

import (
	"context"
	"os"
	"strings"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/postgres"
	"github.com/msgpath/msgpath/delivery/sqlite"
)

func main() {
	ctx := context.Background()
	if strings.HasPrefix(os.Args[1], "postgres://") {
		fill(ctx, postgres.New(must(pgxpool.New(ctx, os.Args[1]))))
		return
	}
	db := must(sqlite.Open(os.Args[1]))
	fill(ctx, sqlite.New(db))
	must(0, db.Close())
}

func fill[Tx any](ctx context.Context, db delivery.Database[Tx]) {
	d := must(delivery.New(db, delivery.Options{Consumer: "adopted"}))
	must(0, d.Migrate(ctx))
	d.Handle("orders", func(context.Context, Tx, delivery.Message) error { return nil })
	for _, key := range []string{"", "event-1"} {
		must(d.Accept(ctx, delivery.Message{Key: key, Topic: "orders", ContentTopic: "/shop/1/order/json", Payload: []byte("tea"), Timestamp: 1_700_000_000e9}))
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
