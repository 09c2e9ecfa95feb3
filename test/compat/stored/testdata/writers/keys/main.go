// Command keys stores pending messages with each kind of identity at a file path or PostgreSQL URL.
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

func order(payload, key string) delivery.Message {
	return delivery.Message{Key: key, Topic: "orders", ContentTopic: "/shop/1/order/json", Payload: []byte(payload), Timestamp: 1_700_000_000e9}
}

func fill[Tx any](ctx context.Context, db delivery.Database[Tx]) {
	tenant := func(m delivery.Message) string { return strings.Fields(string(m.Payload))[0] }
	number := func(m delivery.Message) string { return strings.Fields(string(m.Payload))[1] }
	start := func(o delivery.Options) *delivery.Delivery[Tx] {
		o.Consumer = "keys"
		d := must(delivery.New(db, o))
		must(0, d.Migrate(ctx))
		d.Handle("orders", func(context.Context, Tx, delivery.Message) error { return nil })
		return d
	}
	must(start(delivery.Options{Key: number}).Accept(ctx, order("anna 1", "")))
	must(start(delivery.Options{Key: number, Tenant: tenant}).Accept(ctx, order("anna 2", "")))
	must(start(delivery.Options{Key: number, Tenant: tenant}).Accept(ctx, order("bert 2", "")))
	must(start(delivery.Options{Tenant: tenant}).Accept(ctx, order("anna 3", "")))
	d := start(delivery.Options{})
	must(d.Accept(ctx, order("anna 4", "event-4")))
	must(0, db.Transact(ctx, func(tx Tx) error {
		_, err := d.Enqueue(ctx, tx, order("anna 5", "request-5"))
		return err
	}))
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
