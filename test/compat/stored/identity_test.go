package stored

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/delivery/postgres"
	"github.com/msgpath/msgpath/delivery/sqlite"
)

func storedOrder(payload, key string) delivery.Message {
	return delivery.Message{Key: key, Topic: "orders", ContentTopic: "/shop/1/order/json", Payload: []byte(payload), Timestamp: 1_700_000_000e9}
}

func nthWord(i int) func(delivery.Message) string {
	return func(m delivery.Message) string { return strings.Fields(string(m.Payload))[i] }
}

// deliveryDatabase opens d until the end of the test.
func (d database) deliveryDatabase(t *testing.T) delivery.Database[*sql.Tx] {
	if d.isPostgres() {
		conn := d.connect(t)
		t.Cleanup(func() { _ = conn.Close() })
		return postgres.NewSQL(conn)
	}
	conn, err := sqlite.Open(string(d))
	must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return sqlite.New(conn)
}

// checkIdentities migrates d and offers the consumer duplicates of its stored messages, once for each of options.
// The pending messages must then be handled once each, with the keys that they were stored with.
func checkIdentities(t *testing.T, d database, consumer string, options []delivery.Options, incoming []delivery.Message, outgoing delivery.Message, pending int) {
	ctx := t.Context()
	d.exec(t, "UPDATE delivery_work SET available_at = available_at - "+d.dialect("50 * 365 * 86400000", "interval '50 years'"))
	want := slices.Sorted(strings.Lines(d.query(t, `SELECT m.id, `+d.dialect("lower(hex(identity))", "encode(identity, 'hex')")+`
		FROM delivery_messages m JOIN delivery_work w ON w.id = m.id JOIN delivery_queues q ON q.id = m.queue
		WHERE consumer = '`+consumer+`' AND NOT outgoing AND `+d.dialect("state <> 3", "available_at < 'infinity'"))))

	db := d.deliveryDatabase(t)
	handled := make(chan string, 100)
	var inbox *delivery.Delivery[*sql.Tx]
	for _, o := range options {
		o.Consumer = consumer
		var err error
		inbox, err = delivery.New(db, o)
		must(t, err)
		must(t, inbox.Migrate(ctx))
		inbox.Handle("orders", func(_ context.Context, _ *sql.Tx, m delivery.Message) error {
			handled <- fmt.Sprintln(m.ID, m.Key)
			return nil
		})
		for _, m := range incoming {
			if r, err := inbox.Accept(ctx, m); err != nil || r.Answer != delivery.Duplicate {
				t.Fatalf("a copy of %q is %v, %v", m.Payload, r.Answer, err)
			}
		}
	}
	must(t, db.Transact(ctx, func(tx *sql.Tx) error { _, err := inbox.Enqueue(ctx, tx, outgoing); return err }))
	in, out, err := inbox.Status(ctx)
	must(t, err)
	if in.Pending != pending || out.Pending != 1 {
		t.Fatalf("%d incoming and %d outgoing messages are pending, want %d and 1", in.Pending, out.Pending, pending)
	}

	ctx, stop := context.WithTimeout(ctx, time.Minute)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() {
		if err := inbox.Run(ctx, nil); err != nil {
			t.Error(err)
		}
	})
	var got []string
	for len(got) < pending && ctx.Err() == nil {
		select {
		case line := <-handled:
			got = append(got, line)
		case <-ctx.Done():
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("handled the ids and keys %q, want %q", got, want)
	}
}

func TestUpgradeStillDetectsDuplicates(t *testing.T) {
	eachDatabase(t, deliveryFixtures, func(t *testing.T, _ string, d database) {
		var incoming []delivery.Message
		for _, payload := range []string{"completed", "dead", "retried", "pending"} {
			incoming = append(incoming, storedOrder(payload, ""))
		}
		options := []delivery.Options{
			{},
			{Tenant: nthWord(0)},
			{Key: nthWord(0)},
			{Key: nthWord(0), Tenant: nthWord(0)},
		}
		checkIdentities(t, d, "billing", options, incoming, storedOrder("outgoing", ""), 2)
	})
}

func TestUpgradeKeepsKeys(t *testing.T) {
	fixtures := []string{
		"a993f02/keys-1.db", "a993f02/keys-1.sql", "identity/delivery-3.db", "identity/delivery-4.sql",
		"deploys/delivery-4.db", "deploys/delivery-7.sql", "adoptions/delivery-4.db", "adoptions/delivery-8.sql",
	}
	eachDatabase(t, fixtures, func(t *testing.T, _ string, d database) {
		checkIdentities(t, d, "keys", []delivery.Options{{Key: nthWord(1), Tenant: nthWord(0)}}, []delivery.Message{
			storedOrder("anna 1", ""), storedOrder("anna 2", ""), storedOrder("bert 2", ""), storedOrder("anna 3", ""), storedOrder("anna 4", "event-4"),
		}, storedOrder("anna 5", "request-5"), 5)
	})
}

// requireAnswers migrates d, calls Accept with payload and each of keys, and compares the answers with want.
func requireAnswers(t *testing.T, d database, consumer, payload string, keys []string, want ...delivery.Answer) {
	inbox, err := delivery.New(d.deliveryDatabase(t), delivery.Options{Consumer: consumer})
	must(t, err)
	must(t, inbox.Migrate(t.Context()))
	inbox.Handle("orders", func(context.Context, *sql.Tx, delivery.Message) error { return nil })
	var got []delivery.Answer
	for _, key := range keys {
		r, err := inbox.Accept(t.Context(), storedOrder(payload, key))
		must(t, err)
		got = append(got, r.Answer)
	}
	if !slices.Equal(got, want) {
		t.Errorf("the keys %q got the answers %v, want %v", keys, got, want)
	}
}

// A message that a release stored without a key is adopted by the first keyed message with the same content: that one
// counts as its duplicate. The same content with another key is a new message.
func TestStoredMessageIsAdoptedOnce(t *testing.T) {
	eachDatabase(t, deliveryFixtures, func(t *testing.T, _ string, d database) {
		requireAnswers(t, d, "billing", "completed", []string{"event-1", "event-2", "event-1", ""},
			delivery.Duplicate, delivery.Accepted, delivery.Duplicate, delivery.Duplicate)
	})
}

func TestUpgradeKeepsAdoption(t *testing.T) {
	eachDatabase(t, []string{"adoptions/delivery-4.db", "adoptions/delivery-8.sql"}, func(t *testing.T, _ string, d database) {
		requireAnswers(t, d, "adopted", "tea", []string{"event-2", "event-1", ""}, delivery.Accepted, delivery.Duplicate, delivery.Duplicate)
	})
}
