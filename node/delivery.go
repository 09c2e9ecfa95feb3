package node

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/relay"
)

const publishAgain = 2 * time.Second // after nobody was there to publish to

// Delivery is what a node needs of a *delivery.Delivery on any database.
type Delivery interface {
	Format() message.Format
	Handles(topic string) bool
	AcceptEnvelopes(context.Context, []*message.Envelope) ([]delivery.Receipt, error)
	Since() time.Time
	Missing(context.Context, []message.Key) ([]int, error)
	Unconfirmed(context.Context) (map[message.Key]int64, error)
	Confirm(ctx context.Context, ids []int64) error
	Run(context.Context, delivery.Publisher) error
	Stats() delivery.Stats
	Status(context.Context) (in, out delivery.Status, err error)
}

// runDelivery publishes and handles messages once the relay has joined its topics, and accepts
// those that reached the archive and not the inbox, before the last stop for example.
func (n *Node) runDelivery(ctx context.Context) error {
	select {
	case <-n.relay.Ready():
	case <-ctx.Done():
		return nil
	}
	var accepting sync.WaitGroup
	defer accepting.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if n.archive != nil {
		accepting.Go(func() { n.inbox.follow(ctx) })
	}
	transport := n.confirmers.transport()
	transport.InboxTrouble = n.inbox.trouble
	transport.Attach = func(diagnose func(context.Context, delivery.Status) (delivery.Health, error)) {
		n.inbox.diagnose.Store(&diagnose)
	}
	if err := n.inbox.Run(delivery.WithTransport(ctx, transport), n.publish); err != nil {
		return fmt.Errorf("node: run delivery: %w", err)
	}
	return nil
}

// publish is the Delivery's Publisher.
func (n *Node) publish(ctx context.Context, topic string, data []byte) error {
	_, err := n.relay.PublishBytes(ctx, topic, data)
	switch {
	case errors.Is(err, relay.ErrDuplicate):
		return nil
	case errors.Is(err, relay.ErrNoPeers):
		return delivery.Later(publishAgain, fmt.Errorf("%w: connect to one that has joined it (relaynode --topic, or --shards on Waku)", err))
	case errors.Is(err, relay.ErrNotJoined):
		return delivery.Later(publishAgain, fmt.Errorf("%w: add it to node.Options.Relay.Topics", err))
	case errors.Is(err, relay.ErrBusy):
		return delivery.Later(publishAgain, err)
	}
	return err
}

// confirm completes published messages that store-sync has found in this node's archive and in that of
// a named peer. Peers of an earlier release confirm in no other way.
func (n *Node) confirm(ctx context.Context, held func(message.Key) bool) {
	waiting, err := n.inbox.Unconfirmed(ctx)
	var ids []int64
	for key, id := range waiting {
		if held(key) {
			ids = append(ids, id)
		}
	}
	if err == nil && len(ids) > 0 {
		err = n.inbox.Confirm(ctx, ids)
	}
	if err != nil {
		n.logger.Warn("published messages were not confirmed, and wait for the next store-sync", "error", err)
	}
}
