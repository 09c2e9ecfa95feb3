// Command nodes is a process of the crash lab's proof that is a relay node: one node publishes the
// order, and another has the inbox. Package proof starts both.
package main

import (
	"context"
	"crypto/ed25519"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/crashlab"
	"github.com/msgpath/msgpath/crashlab/actor"
	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/node"
	"github.com/msgpath/msgpath/relay"
)

func main() { actor.Main(run[*sql.Tx], run[pgx.Tx]) }

func run[Tx any](ctx context.Context, job actor.Job, db actor.Database[Tx]) error {
	if job.Role == actor.Producer {
		// Without store-sync, a message is lost if nobody listens.
		if err := await(ctx, job, actor.Consumer, actor.Listens); err != nil {
			return err
		}
		if job.Producer == crashlab.Outbox {
			return actor.Produce(ctx, job, db, nil)
		}
		return serve(ctx, job, nil, func(n *node.Node) error {
			publish := journaled(job, func(ctx context.Context, topic string, data []byte) error {
				_, err := n.Relay().PublishBytes(ctx, topic, data)
				return err
			})
			return actor.Produce(ctx, job, db, func(ctx context.Context, topic string, data []byte) error {
				return errors.Join(publish(ctx, topic, data), await(ctx, job, actor.Consumer, actor.Delivered))
			})
		})
	}

	d, err := actor.NewDelivery(ctx, job, db)
	if err != nil {
		return err
	}
	if job.Role == actor.Dispatcher {
		return serve(ctx, job, outbox[Tx]{d, job}, func(*node.Node) error {
			return errors.Join(
				actor.Until(ctx, func() (bool, error) { return actor.AtRest(ctx, d) }),
				await(ctx, job, actor.Consumer, actor.Delivered),
			)
		})
	}
	actor.Handle(job, db, d)
	return serve(ctx, job, d, func(*node.Node) error {
		return actor.Until(ctx, func() (bool, error) { return finished(ctx, job, d) })
	})
}

// finished reports whether the inbox has completed all that was published.
func finished[Tx any](ctx context.Context, job actor.Job, d *delivery.Delivery[Tx]) (bool, error) {
	events, err := job.Journal.Events()
	if err != nil || !slices.ContainsFunc(events, func(e actor.Event) bool { return e.What == actor.Rests }) {
		return false, err
	}
	var keys []message.Key
	for _, e := range events {
		if e.What == actor.Published {
			key, err := message.Wrap(counters.Set{}, message.Format{}, actor.Order.Topic, e.Data).Key(counters.Site{})
			if err != nil {
				return false, err
			}
			keys = append(keys, key)
		}
	}
	if missing, err := d.Missing(ctx, keys); err != nil || len(missing) > 0 {
		return false, err
	}
	return actor.AtRest(ctx, d)
}

// outbox is a Delivery that journals what it publishes.
type outbox[Tx any] struct {
	*delivery.Delivery[Tx]
	job actor.Job
}

func (o outbox[Tx]) Run(ctx context.Context, publish delivery.Publisher) error {
	return o.Delivery.Run(ctx, journaled(o.job, publish))
}

// journaled returns a Publisher that waits for the other node, where publish would try again later.
func journaled(job actor.Job, publish delivery.Publisher) delivery.Publisher {
	return func(ctx context.Context, topic string, data []byte) error {
		if err := actor.Until(ctx, func() (bool, error) {
			err := publish(ctx, topic, data)
			if errors.Is(err, relay.ErrNoPeers) {
				return false, nil
			}
			return true, err
		}); err != nil {
			return err
		}
		return job.Journal.Add(actor.Event{Actor: job.Role, What: actor.Published, Data: data})
	}
}

// await waits for an event.
func await(ctx context.Context, job actor.Job, who, what string) error {
	if err := actor.Until(ctx, func() (bool, error) {
		events, err := job.Journal.Events()
		return slices.ContainsFunc(events, func(e actor.Event) bool { return e.Actor == who && e.What == what }), err
	}); err != nil {
		return fmt.Errorf("wait until the %s %s: %w", who, what, err)
	}
	return nil
}

// serve runs a node, connected with the other one, until do returns.
func serve(ctx context.Context, job actor.Job, d node.Delivery, do func(*node.Node) error) error {
	o := node.Options{
		Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Delivery: d,
		Relay: relay.Options{Topics: []string{actor.Order.Topic}},
	}
	identity, id, err := consumerIdentity()
	if err != nil {
		return err
	}
	if job.Role == actor.Dispatcher && job.Sync {
		o.ConfirmPeers = []string{id.String()}
	}
	if job.Sync {
		o.Archive, o.Sync = "memory", true
		o.SyncOptions.Interval, o.SyncOptions.Settle = 100*time.Millisecond, time.Nanosecond
	}
	if job.Role == actor.Consumer {
		if job.Sync {
			o.Identity = identity
		}
		o.Archive = "sqlite:" + string(job.Journal) + ".archive"
		o.Relay.Observers = []relay.Observer{func(seen relay.Observation) {
			if seen.Event == relay.Received {
				_ = job.Journal.Add(actor.Event{Actor: job.Role, What: actor.Delivered}) // the proof finds out if one is missing
			}
		}}
	}
	n, err := node.New(o)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stopped := make(chan error, 1)
	go func() { stopped <- n.Run(ctx) }()
	select {
	case <-n.Ready():
	case err := <-stopped:
		return err
	}
	addresses, err := peer.AddrInfoToP2pAddrs(new(n.AddrInfo()))
	if err != nil {
		return err
	}
	if err := job.Journal.Add(actor.Event{Actor: job.Role, What: actor.Listens, Key: addresses[0].String()}); err != nil {
		return err
	}
	go func() { _ = actor.Until(ctx, func() (bool, error) { return false, connect(ctx, job, n) }) }()
	if err = do(n); err != nil { // the counts tell where a message was lost
		err = fmt.Errorf("%w (store-sync %t, relay %+v)", err, job.Sync, n.Relay().Stats())
	}
	cancel()
	return errors.Join(err, <-stopped)
}

// consumerIdentity returns the key that a consumer keeps over its restarts, so that an outbox can name it.
// It protects nothing: the nodes listen on loopback.
func consumerIdentity() (crypto.PrivKey, peer.ID, error) {
	key, err := crypto.UnmarshalEd25519PrivateKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	if err != nil {
		return nil, "", err
	}
	id, err := peer.IDFromPrivateKey(key)
	return key, id, err
}

// connect dials the newest process of the other side, unless a peer is there. A process that
// has died does not answer.
func connect(ctx context.Context, job actor.Job, n *node.Node) error {
	events, err := job.Journal.Events()
	if err != nil || len(n.Relay().Peers(actor.Order.Topic)) > 0 {
		return err
	}
	for _, e := range slices.Backward(events) {
		if e.What == actor.Listens && (e.Actor == actor.Consumer) != (job.Role == actor.Consumer) {
			other, err := peer.AddrInfoFromString(e.Key)
			if err == nil {
				_ = n.Connect(ctx, *other)
			}
			return err
		}
	}
	return nil
}
