// Command files is the producer, dispatcher or consumer that package proof starts and kills to check the crash lab's
// model. The journal, a file, serves as the message broker: it records each publication and each acknowledgement.
package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/crashlab"
	"github.com/msgpath/msgpath/crashlab/internal/actor"
	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/internal/base/crashpoint"
	"github.com/msgpath/msgpath/message"
)

func main() { actor.Main(run[*sql.Tx], run[pgx.Tx]) }

func run[Tx any](ctx context.Context, job actor.Job, db actor.Database[Tx]) error {
	switch job.Role {
	case actor.Producer:
		return actor.Produce(ctx, job, db, journalPublisher(job))
	case actor.Dispatcher:
		d, err := actor.NewDelivery(ctx, job, db)
		if err != nil {
			return err
		}
		return runUntilIdle(ctx, d, journalPublisher(job))
	case actor.Consumer:
		if job.Consumer == crashlab.NoDedup {
			return consumeWithoutDedup(ctx, job, db)
		}
		return consumeWithInbox(ctx, job, db)
	default:
		return fmt.Errorf("unknown role")
	}
}

func journalPublisher(job actor.Job) delivery.Publisher {
	return func(_ context.Context, _ string, data []byte) error {
		return job.Journal.Add(actor.Event{Actor: job.Role, What: actor.Published, Data: data})
	}
}

// consumeWithoutDedup runs the effect (an invoice row or an external API call) for every delivery, even a
// duplicate. It does not use package delivery.
func consumeWithoutDedup[Tx any](ctx context.Context, job actor.Job, db actor.Database[Tx]) error {
	return receive(job, func(env *message.Envelope) error {
		hash, err := env.Hash(counters.Site{})
		if err != nil {
			return err
		}
		crashpoint.Pass("consumer.received")
		if job.Effect == crashlab.External {
			if err := job.Call(fmt.Sprintf("%x", hash)); err != nil {
				return err
			}
		}
		err = db.Transact(ctx, func(tx Tx) (err error) {
			if job.Effect == crashlab.Database {
				err = db.Insert(ctx, tx, "invoices", job.Number)
			}
			crashpoint.Pass("consumer.handled")
			return err
		})
		crashpoint.Pass("consumer.committed")
		return err
	})
}

// consumeWithInbox passes each delivery to the inbox of package delivery, which drops duplicates. It acknowledges a
// delivery after the inbox has run the effect. With job.Early it acknowledges all deliveries first.
func consumeWithInbox[Tx any](ctx context.Context, job actor.Job, db actor.Database[Tx]) error {
	d, err := actor.NewDelivery(ctx, job, db)
	if err != nil {
		return err
	}
	actor.Handle(job, db, d)
	if err := receive(job, func(env *message.Envelope) error {
		receipts, err := d.AcceptEnvelopes(ctx, []*message.Envelope{env})
		if err != nil || job.Early || receipts[0].State != delivery.StatePending {
			return err
		}
		return runUntilIdle(ctx, d, nil) // reached at most once, because all deliveries are of the same message
	}); err != nil || !job.Early {
		return err
	}
	return runUntilIdle(ctx, d, nil)
}

// runUntilIdle runs d until it has no work left.
func runUntilIdle[Tx any](ctx context.Context, d *delivery.Delivery[Tx], publish delivery.Publisher) error {
	runCtx, stop := context.WithCancel(ctx)
	defer stop()
	done := make(chan error, 1)
	go func() { done <- d.Run(runCtx, publish) }()
	err := actor.Until(ctx, func() (bool, error) { return actor.AtRest(ctx, d) })
	stop()
	return errors.Join(err, <-done)
}

// receive plays the broker. It calls handle with each delivery that the journal does not show as acknowledged, and
// then records the acknowledgement. The first published message is delivered 1+job.Extra times.
func receive(job actor.Job, handle func(*message.Envelope) error) error {
	for {
		events, err := job.Journal.Events()
		if err != nil {
			return err
		}
		var published [][]byte
		acknowledged := 0
		for _, e := range events {
			switch e.What {
			case actor.Published:
				published = append(published, e.Data)
			case actor.Acknowledged:
				acknowledged++
			}
		}
		if len(published) == 0 || acknowledged == len(published)+job.Extra {
			return nil
		}
		if err := job.Journal.Add(actor.Event{Actor: job.Role, What: actor.Delivered}); err != nil {
			return err
		}
		data := published[max(0, acknowledged-job.Extra)]
		if err := handle(message.Wrap(counters.Set{}, message.Format{}, actor.Order.Topic, data)); err != nil {
			return err
		}
		if err := job.Journal.Add(actor.Event{Actor: job.Role, What: actor.Acknowledged}); err != nil {
			return err
		}
	}
}
