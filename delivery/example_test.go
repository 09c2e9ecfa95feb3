package delivery_test

import (
	"context"
	"database/sql"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/sqlite"
)

// A preparer calls another system while no transaction is open, and its handler stores the answer.
func ExampleDelivery_Prepare() {
	check := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	dir, err := os.MkdirTemp("", "example")
	check(err)
	defer os.RemoveAll(dir)
	db, err := sqlite.Open(filepath.Join(dir, "billing.db"))
	check(err)
	defer db.Close()
	_, err = db.Exec(`CREATE TABLE payments (charge TEXT)`)
	check(err)
	d, err := delivery.New(sqlite.New(db), delivery.Options{Consumer: "billing"})
	check(err)
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	check(d.Migrate(ctx))
	chargeCard := func(_ context.Context, idempotencyKey string, order []byte) (string, error) {
		stop() // Run still commits what was prepared
		return "charge for " + string(order), nil
	}

	d.Prepare("orders", func(ctx context.Context, m delivery.Message) (delivery.Handler[*sql.Tx], error) {
		charge, err := chargeCard(ctx, m.Key, m.Payload) // m.Key is the idempotency key
		if err != nil {
			return nil, err
		}
		return func(ctx context.Context, tx *sql.Tx, _ delivery.Message) error {
			_, err := tx.ExecContext(ctx, `INSERT INTO payments VALUES (?)`, charge)
			return err
		}, nil
	})

	_, err = d.Accept(ctx, delivery.Message{Topic: "orders", ContentTopic: "order", Payload: []byte("tea")})
	check(err) // a message without a key cannot cause ErrConflict
	check(d.Run(ctx, nil))
	var charge string
	check(db.QueryRow(`SELECT charge FROM payments`).Scan(&charge))
	fmt.Println(charge)
	// Output: charge for tea
}
