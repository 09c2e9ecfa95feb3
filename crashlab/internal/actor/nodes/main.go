// Command nodes is the producer, dispatcher or consumer that package proof starts and kills to check the crash lab's
// model with real relay nodes. There are two sides: the producer or its dispatcher publishes an order's message from
// one node, and the consumer receives it in the inbox of another.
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
	"github.com/msgpath/msgpath/crashlab/internal/actor"
	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/node"
	"github.com/msgpath/msgpath/relay"
)

func main() { actor.Main(run[*sql.Tx], run[pgx.Tx]) }

func run[Tx any](ctx context.Context, job actor.Job, db actor.Database[Tx]) error {
	if job.Role == actor.Producer {
		// Wait for the consumer's node: without store sync, a message is lost if it is published before that node is up.
		if err := awaitEvent(ctx, job, actor.Consumer, actor.Listens); err != nil {
			return err
		}
		if job.Producer == crashlab.Outbox {
			return actor.Produce(ctx, job, db, nil)
		}
		return runNode(ctx, job, nil, func(n *node.Node) error {
			publish := journalingPublisher(job, func(ctx context.Context, topic string, data []byte) error {
				_, err := n.Relay().PublishBytes(ctx, topic, data)
				return err
			})
			return actor.Produce(ctx, job, db, func(ctx context.Context, topic string, data []byte) error {
				return errors.Join(publish(ctx, topic, data), awaitEvent(ctx, job, actor.Consumer, actor.Delivered))
			})
		})
	}

	d, err := actor.NewDelivery(ctx, job, db)
	if err != nil {
		return err
	}
	if job.Role == actor.Dispatcher {
		return runNode(ctx, job, journalingOutbox[Tx]{d, job}, func(*node.Node) error {
			return errors.Join(
				actor.Until(ctx, func() (bool, error) { return actor.AtRest(ctx, d) }),
				awaitEvent(ctx, job, actor.Consumer, actor.Delivered),
			)
		})
	}
	actor.Handle(job, db, d)
	return runNode(ctx, job, d, func(*node.Node) error {
		return actor.Until(ctx, func() (bool, error) { return isInboxDone(ctx, job, d) })
	})
}

// isInboxDone reports whether the producer and the dispatcher have ended, and the inbox has handled every message
// that they published.
func isInboxDone[Tx any](ctx context.Context, job actor.Job, d *delivery.Delivery[Tx]) (bool, error) {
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

// journalingOutbox is a Delivery that records each publication in the journal.
type journalingOutbox[Tx any] struct {
	*delivery.Delivery[Tx]
	job actor.Job
}

func (o journalingOutbox[Tx]) Run(ctx context.Context, publish delivery.Publisher) error {
	return o.Delivery.Run(ctx, journalingPublisher(o.job, publish))
}

// journalingPublisher returns a Publisher that calls publish and records the publication in the journal. While
// publish fails with relay.ErrNoPeers, the Publisher waits for the other node instead of returning that error.
func journalingPublisher(job actor.Job, publish delivery.Publisher) delivery.Publisher {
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

// awaitEvent waits until the journal has an event that says that role has done action, such as actor.Listens.
func awaitEvent(ctx context.Context, job actor.Job, role, action string) error {
	if err := actor.Until(ctx, func() (bool, error) {
		events, err := job.Journal.Events()
		return slices.ContainsFunc(events, func(e actor.Event) bool { return e.Actor == role && e.What == action }), err
	}); err != nil {
		return fmt.Errorf("wait until the %s %s: %w", role, action, err)
	}
	return nil
}

// runNode starts a relay node, calls work with it, and stops the node when work returns. Meanwhile it keeps the node
// connected to the other side's node.
func runNode(ctx context.Context, job actor.Job, d node.Delivery, work func(*node.Node) error) error {
	o := node.Options{
		Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Delivery: d,
		Relay: relay.Options{Topics: []string{actor.Order.Topic}},
	}
	identity, consumerID, err := consumerIdentity()
	if err != nil {
		return err
	}
	if job.Role == actor.Dispatcher && job.Sync {
		o.ConfirmPeers = []string{consumerID.String()}
	}
	if job.Sync {
		o.Archive = "memory"
		o.Sync = true
		o.SyncOptions.Interval = 100 * time.Millisecond
		o.SyncOptions.Settle = time.Nanosecond
	}
	if job.Role == actor.Consumer {
		if job.Sync {
			o.Identity = identity
		}
		o.Archive = "sqlite:" + string(job.Journal) + ".archive"
		o.Relay.Observers = []relay.Observer{func(seen relay.Observation) {
			if seen.Event == relay.Received {
				// The error can be ignored: if no delivery is recorded, the producer's side times out in awaitEvent.
				_ = job.Journal.Add(actor.Event{Actor: job.Role, What: actor.Delivered})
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
	if err = work(n); err != nil { // the relay's stats show where a message was lost
		err = fmt.Errorf("%w (store-sync %t, relay %+v)", err, job.Sync, n.Relay().Stats())
	}
	cancel()
	return errors.Join(err, <-stopped)
}

// consumerIdentity returns the fixed key that a consumer keeps across restarts, so that the dispatcher can list
// the consumer in ConfirmPeers. The key need not be secret, because the nodes listen on loopback.
func consumerIdentity() (crypto.PrivKey, peer.ID, error) {
	key, err := crypto.UnmarshalEd25519PrivateKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	if err != nil {
		return nil, "", err
	}
	id, err := peer.IDFromPrivateKey(key)
	return key, id, err
}

// connect dials the most recently started node of the other side, unless n already has a peer on the order's topic.
// It ignores a failed dial, because that node's process may have been killed.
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
