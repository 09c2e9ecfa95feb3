package stored

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/postgres"
	"github.com/msgpath/msgpath/delivery/sqlite"
	"github.com/msgpath/msgpath/message/pb"
)

var deliveryFixtures = []string{
	"a993f02/delivery-1.db", "a993f02/delivery-1.sql", "identity/delivery-3.db", "identity/delivery-4.sql",
	"deploys/delivery-4.db", "deploys/delivery-7.sql", "adoptions/delivery-4.db", "adoptions/delivery-8.sql",
}

// checkDelivery opens d and checks its receipts, history and remaining work.
func checkDelivery(t *testing.T, fixture string, d database) error {
	skipsHistory := strings.HasPrefix(fixture, "a993f02/") // its consumers skipped older archived messages
	if d.isPostgres() {
		pool, err := pgxpool.New(t.Context(), string(d))
		must(t, err)
		defer pool.Close()
		return checkQueues(t, postgres.New(pool), skipsHistory)
	}
	db, err := sqlite.Open(string(d))
	must(t, err)
	defer db.Close()
	return checkQueues(t, sqlite.New(db), skipsHistory)
}

func checkQueues[Tx any](t *testing.T, db delivery.Database[Tx], skipsHistory bool) error {
	ctx := t.Context()
	d, err := delivery.New(db, delivery.Options{Consumer: "billing"})
	must(t, err)
	if err := d.Migrate(ctx); err != nil {
		return err
	}
	if skips := !d.Since().IsZero(); skips != skipsHistory {
		return fmt.Errorf("the consumer skips history: %t, want %t", skips, skipsHistory)
	}
	var got []string
	note := func(format string, args ...any) { got = append(got, fmt.Sprintf(format, args...)) }
	payload := func(e delivery.Entry) []byte {
		var m pb.WakuMessage
		must(t, proto.Unmarshal(e.Data, &m))
		return m.Payload
	}

	d.Handle("orders", func(context.Context, Tx, delivery.Message) error { return nil })
	for _, order := range []string{"completed", "dead", "retried", "pending"} {
		r, err := d.Accept(ctx, delivery.Message{Topic: "orders", ContentTopic: "/shop/1/order/json", Payload: []byte(order), Timestamp: 1_700_000_000e9})
		must(t, err)
		note("%s: %v, %v", order, r.Answer, r.State)
	}
	in, out, err := d.Status(ctx)
	must(t, err)
	for _, dead := range []bool{true, false} {
		stuck, err := db.Stuck(ctx, in.ID, dead, 0, 10)
		must(t, err)
		for _, m := range stuck {
			for _, e := range m.History {
				note("%s: %s, %s", payload(m.Entry), e.What, e.Reason)
			}
		}
	}
	for _, queue := range []int64{in.ID, out.ID} {
		must(t, db.Transact(ctx, func(tx Tx) error {
			claimed, err := db.Claim(ctx, tx, queue, delivery.Claim{Token: 2, Limit: 10, Lease: delivery.DefaultLease})
			for _, m := range claimed {
				note("%s: attempt %d on %s", payload(m.Entry), m.Attempt, m.Topic)
			}
			return err
		}))
	}

	// Purge must delete the payload even if the old release did not record the time of completion.
	purged, err := db.Purge(ctx, in.ID, -100*365*24*time.Hour, 10) // a negative age, so clock skew cannot matter
	must(t, err)
	note("purged: %d", purged)

	slices.Sort(got)
	if want := []string{
		"completed: duplicate, completed",
		"dead: dead, no such customer", "dead: duplicate, dead",
		"outgoing: attempt 1 on orders",
		"pending: attempt 1 on orders", "pending: duplicate, pending",
		"purged: 1",
		"retried: attempt 2 on orders", "retried: duplicate, pending", "retried: failed, timeout",
	}; !slices.Equal(got, want) {
		return fmt.Errorf("found %q, want %q", got, want)
	}
	return nil
}

func TestReleasedDeliveryDatabasesWork(t *testing.T) {
	eachDatabase(t, deliveryFixtures, func(t *testing.T, fixture string, d database) {
		// The work must be due even if this machine's clock is behind the one that wrote the fixture.
		d.exec(t, "UPDATE delivery_work SET available_at = available_at - "+d.dialect("50 * 365 * 86400000", "interval '50 years'"))
		must(t, checkDelivery(t, fixture, d))
	})
}

func TestNewerDeliveryIsRefused(t *testing.T) {
	eachDatabase(t, deliveryFixtures, func(t *testing.T, fixture string, d database) {
		d.exec(t, "INSERT INTO delivery_version (version_id, is_applied) VALUES (99, TRUE)")
		d.requireRefused(t, "version 99", func() error { return checkDelivery(t, fixture, d) })
	})
}
