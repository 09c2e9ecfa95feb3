package actor

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/crashlab"
	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/internal/base/crashpoint"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

// Roles of a process.
const (
	Producer   = "producer"   // commits the order and, if there is no outbox, publishes its message
	Dispatcher = "dispatcher" // publishes the messages in the outbox
	Consumer   = "consumer"   // receives the message and runs the effect, such as storing an invoice
)

const (
	// Limit is how long a process may run.
	Limit = time.Minute

	// leaseDuration is how long a restarted process may have to wait for messages that the killed one had claimed.
	leaseDuration = 100 * time.Millisecond
	pollInterval  = 5 * time.Millisecond
)

// Order is the message that the producer publishes about an order.
var Order = delivery.Message{Topic: "/waku/2/rs/0/0", ContentTopic: "/shop/1/order/json", Payload: []byte(`{"order":"order-demo"}`)}

// Job says what a process is to do. The process gets it as JSON in its only argument.
type Job struct {
	crashlab.Combination
	Role     string // Producer, Dispatcher or Consumer
	Number   int    // identifies the order, because many orders may share a PostgreSQL database
	Database string // path of an SQLite database, or URL of a PostgreSQL database
	Journal  Journal
	Early    bool // the consumer acknowledges once the inbox has stored a message, without waiting for the effect
	Sync     bool // the relay nodes run store sync, and a message stays in the outbox until the consumer has archived it
}

// Main is the main function of an actor program. It reads the Job from the command line, opens the job's database
// and calls onSQLite or onPostgres. On an error it exits with status 1.
func Main(onSQLite func(context.Context, Job, Database[*sql.Tx]) error, onPostgres func(context.Context, Job, Database[pgx.Tx]) error) {
	ctx, cancel := context.WithTimeout(context.Background(), Limit)
	defer cancel()
	var job Job
	err := json.Unmarshal([]byte(strings.Join(os.Args[1:], " ")), &job)
	switch {
	case err != nil:
		err = fmt.Errorf("want a job as the only argument: %w", err)
	case IsPostgres(job.Database):
		err = run(ctx, job, OpenPostgres, onPostgres)
	default:
		err = run(ctx, job, OpenSQLite, onSQLite)
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", job.Role, err)
		os.Exit(1)
	}
}

func run[Tx any](ctx context.Context, job Job, open func(context.Context, string) (Database[Tx], error), work func(context.Context, Job, Database[Tx]) error) error {
	db, err := open(ctx, job.Database)
	if err != nil {
		return err
	}
	return errors.Join(work(ctx, job, db), db.Close())
}

// NewDelivery returns the Delivery for job's role: the outbox of a producer or dispatcher, or a consumer's inbox.
func NewDelivery[Tx any](ctx context.Context, job Job, db Database[Tx]) (*delivery.Delivery[Tx], error) {
	o := delivery.Options{
		Consumer: Name(job.Role, job.Number),
		Lease:    leaseDuration, Poll: pollInterval, Backoff: pollInterval, Workers: 1, Keep: -1,
	}
	o.FireAndForget = !job.Sync
	d, err := delivery.New(db, o)
	if err != nil {
		return nil, err
	}
	return d, d.Migrate(ctx)
}

// Name returns the value of delivery.Options.Consumer that role uses for the order with the given number.
// A producer and its dispatcher get the same name, so that they share an outbox.
func Name(role string, number int) string {
	if role == Consumer {
		return fmt.Sprintf("invoices-%d", number)
	}
	return fmt.Sprintf("orders-%d", number)
}

// Until polls done until it returns true or an error, or until ctx ends.
func Until(ctx context.Context, done func() (bool, error)) error {
	for {
		if ok, err := done(); ok || err != nil {
			return err
		}
		select {
		case <-time.After(pollInterval):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// AtRest reports whether d has no pending message in its inbox or outbox.
func AtRest[Tx any](ctx context.Context, d *delivery.Delivery[Tx]) (bool, error) {
	in, out, err := d.Status(ctx)
	return in.Pending+out.Pending == 0, err
}

// Produce commits the order. With an outbox it enqueues the order's message in the same transaction, and without
// one it calls publish after the commit. Produce does nothing if an earlier process has committed the order.
func Produce[Tx any](ctx context.Context, job Job, db Database[Tx], publish delivery.Publisher) error {
	if n, err := db.Rows(ctx, "orders", job.Number); err != nil || n > 0 {
		return err
	}
	enqueue := func(Tx) error { return nil }
	if job.Producer == crashlab.Outbox {
		d, err := NewDelivery(ctx, job, db)
		if err != nil {
			return err
		}
		enqueue = func(tx Tx) error {
			_, err := d.Enqueue(ctx, tx, Order)
			return err
		}
	}
	if err := db.Transact(ctx, func(tx Tx) error {
		err := errors.Join(db.Insert(ctx, tx, "orders", job.Number), enqueue(tx))
		crashpoint.Pass("producer.stored")
		return err
	}); err != nil {
		return err
	}
	if err := job.Journal.Add(Event{Actor: job.Role, What: Committed}); err != nil {
		return err
	}
	if job.Producer == crashlab.Outbox {
		return nil
	}

	crashpoint.Pass("producer.committed")
	now := time.Now().UnixNano()
	m := &pb.WakuMessage{ContentTopic: Order.ContentTopic, Payload: Order.Payload, Timestamp: &now}
	env, err := message.Seal(counters.Set{}, message.Format{}, Order.Topic, m, counters.Site{})
	if err != nil {
		return err
	}
	err = publish(ctx, env.Topic(), env.Bytes())
	crashpoint.Pass("producer.published")
	return err
}

// Call simulates a call to the provider, an external API, by recording the call and its idempotency key in the journal.
func (j Job) Call(key string) error {
	return j.Journal.Add(Event{Actor: j.Role, What: Called, Key: key})
}

// Handle registers the handler for the order's message with d. Depending on job.Effect, the handler inserts an
// invoice in the inbox's transaction, or calls the provider outside of that transaction.
func Handle[Tx any](job Job, db Database[Tx], d *delivery.Delivery[Tx]) {
	if job.Effect == crashlab.Database {
		d.Handle(Order.Topic, func(ctx context.Context, tx Tx, _ delivery.Message) error {
			return db.Insert(ctx, tx, "invoices", job.Number)
		})
		return
	}
	d.Prepare(Order.Topic, func(_ context.Context, m delivery.Message) (delivery.Handler[Tx], error) {
		err := job.Call(m.Key)
		return func(context.Context, Tx, delivery.Message) error { return nil }, err
	})
}
