// Command delivery stores one message in each state at a file path or PostgreSQL URL.
package main

import (
	"context"
	"os"
	"strings"
	"time"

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

func order(payload string) delivery.Message {
	return delivery.Message{Topic: "orders", ContentTopic: "/shop/1/order/json", Payload: []byte(payload), Timestamp: 1_700_000_000e9}
}

func fill[Tx any](ctx context.Context, db delivery.Database[Tx]) {
	d := must(delivery.New(db, delivery.Options{Consumer: "billing"}))
	must(0, d.Migrate(ctx))
	d.Handle("orders", func(context.Context, Tx, delivery.Message) error { return nil })
	for _, payload := range []string{"completed", "dead", "retried", "pending"} {
		must(d.Accept(ctx, order(payload)))
	}
	in := must(db.Queue(ctx, "billing", false))
	must(0, db.Transact(ctx, func(tx Tx) error {
		must(d.Enqueue(ctx, tx, order("outgoing")))
		c := must(db.Claim(ctx, tx, in.ID, delivery.Claim{Token: 1, Limit: 3, Lease: time.Minute}))
		return db.Settle(ctx, tx, 1, []delivery.Outcome{
			{ID: c[0].ID, Action: delivery.Done},
			{ID: c[1].ID, Action: delivery.Bury, Reason: "no such customer"},
			{ID: c[2].ID, Action: delivery.Retry, Reason: "timeout"},
		})
	}))
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
