package node

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/relay"
)

var siteInbox = counters.NewSite("node.inbox")

const (
	inboxQueue   = 256             // messages that wait to be accepted
	inboxPause   = time.Minute     // most time between two attempts to accept archived messages
	publishAgain = 2 * time.Second // after nobody was there to publish to
)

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

// inbox gives messages to the node's Delivery. No stage waits for the Delivery's database: while
// the queue is full or the database fails, messages stay in the archive and are accepted later.
type inbox struct {
	Delivery
	node  *Node
	queue chan *message.Envelope
	look  chan int64    // holds the timestamp from which on archived messages may lack a receipt
	lost  atomic.Uint64 // messages that were not accepted and are not looked for in the archive
}

func newInbox(n *Node) *inbox {
	return &inbox{Delivery: n.options.Delivery, node: n, queue: make(chan *message.Envelope, inboxQueue), look: make(chan int64, 1)}
}

// add is the relay's stage.
func (b *inbox) add(_ context.Context, env *message.Envelope) error {
	if !b.Handles(env.Topic()) {
		return nil
	}
	select {
	case b.queue <- env:
	default:
		b.miss(env)
	}
	return nil
}

// run accepts queued messages, all that wait at once. When ctx ends it accepts the last ones.
func (b *inbox) run(ctx context.Context) error {
	for {
		var envs []*message.Envelope
		select {
		case env := <-b.queue:
			envs = append(envs, env)
		case <-ctx.Done():
		}
		for len(b.queue) > 0 {
			envs = append(envs, <-b.queue)
		}
		if len(envs) == 0 {
			return nil
		}
		if _, err := b.AcceptEnvelopes(context.WithoutCancel(ctx), envs); err != nil {
			b.node.logger.Warn("inbox did not accept messages", "messages", len(envs), "error", err)
			b.miss(envs...)
		}
	}
}

// miss has acceptArchived look for messages that were not accepted. It finds none that are
// ephemeral or older than the consumer.
func (b *inbox) miss(envs ...*message.Envelope) {
	from := int64(math.MaxInt64)
	for _, env := range envs {
		m, err := env.Message(counters.Site{}) // decoded before
		if err != nil || b.node.archive == nil || m.GetEphemeral() || m.GetTimestamp() < b.Since().UnixNano() {
			b.lost.Add(1)
			continue
		}
		from = min(from, m.GetTimestamp())
	}
	if from < math.MaxInt64 {
		b.lookFrom(from)
	}
}

// lookFrom has acceptArchived look for messages with this timestamp or a later one.
func (b *inbox) lookFrom(timestamp int64) {
	for {
		select {
		case b.look <- timestamp:
			return
		case other := <-b.look:
			timestamp = min(timestamp, other)
		}
	}
}

// acceptArchived accepts archived messages that have no receipt, each time that lookFrom is
// called, until ctx ends.
func (b *inbox) acceptArchived(ctx context.Context) {
	for pause := time.Second; ctx.Err() == nil; {
		var from int64
		select {
		case from = <-b.look:
		case <-ctx.Done():
			return
		}
		var err error
		for _, s := range b.node.relay.Stats() {
			if b.Handles(s.Topic) {
				err = errors.Join(err, b.acceptTopic(ctx, s.Topic, from))
			}
		}
		if err == nil {
			pause = time.Second
			continue
		}
		b.lookFrom(from)
		if ctx.Err() == nil {
			b.node.logger.Warn("inbox did not accept archived messages, and tries again", "after", pause, "error", err)
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
		pause = min(2*pause, inboxPause)
	}
}

// acceptTopic accepts the archived messages of one topic that have no receipt. A message that
// the Delivery does not accept keeps no other one out.
func (b *inbox) acceptTopic(ctx context.Context, topic string, from int64) (refused error) {
	n := b.node
	page := archive.Selection{Topic: topic, After: &message.Key{Timestamp: from}, Limit: archive.MaxHashes}
	for {
		// 1. The next keys, and which of them have no receipt.
		rows, err := n.archive.Select(ctx, page)
		if err != nil || len(rows) == 0 {
			return errors.Join(refused, err)
		}
		page.After = &rows[len(rows)-1].Key
		keys := make([]message.Key, len(rows))
		for i, r := range rows {
			keys[i] = r.Key
		}
		missing, err := b.Missing(ctx, keys)
		if err != nil {
			return errors.Join(refused, err)
		}
		if len(missing) == 0 {
			continue
		}

		// 2. Their messages, encoded again: an archive keeps fields and not the bytes.
		wanted := archive.Selection{Data: true, Limit: len(missing)}
		for _, i := range missing {
			wanted.Hashes = append(wanted.Hashes, keys[i].Hash)
		}
		if rows, err = n.archive.Select(ctx, wanted); err != nil {
			return errors.Join(refused, err)
		}
		var envs []*message.Envelope
		for _, r := range rows {
			env, err := message.Seal(n.options.Relay.Counts, n.relay.Format(), r.Topic, r.Message, siteInbox)
			if err != nil { // the limits were wider when it was stored
				n.logger.Warn("inbox cannot encode an archived message", "hash", r.Key.Hash, "error", err)
				continue
			}
			envs = append(envs, env)
		}
		_, err = b.AcceptEnvelopes(ctx, envs)
		refused = errors.Join(refused, err)
	}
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
		n.inbox.lookFrom(n.inbox.Since().UnixNano())
		accepting.Go(func() { n.inbox.acceptArchived(ctx) })
	}
	if err := n.inbox.Run(ctx, n.publish); err != nil {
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
	case errors.Is(err, relay.ErrNoPeers), errors.Is(err, relay.ErrNotJoined), errors.Is(err, relay.ErrBusy):
		return delivery.Later(publishAgain, err)
	}
	return err
}

// confirm completes published messages that this node's archive and a peer's both hold.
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
