package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/corpus"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/relay"
)

var siteCollision = counters.NewSite("node.collision")

// attachConsumers gives the relay the consumers of a message that validation has
// accepted. The message meets them in this order.
func (n *Node) attachConsumers(o *relay.Options) {
	// 1. The clock watch notes the timestamp, and the recording takes the bytes as they came,
	// before a slow archive can delay them.
	if n.recording != nil {
		o.Accepted = func(env *message.Envelope) {
			n.recording.Record(corpus.Record{At: time.Now(), Topic: env.Topic(), Message: env.Bytes()})
		}
	}
	o.Accepted = n.clock.before(o.Accepted)

	// 2. The archive commits the message, and calls n.stored. Messages that store-sync
	// has fetched begin here, at Restore.
	if n.archive != nil {
		o.Store, o.Restore = n.archive.Store, n.archive.Restore
	}

	// The others are the relay's stages. They run when the message is committed, or at
	// once without an archive.
	var stages []relay.Stage
	committed := &stages

	// In a Waku network the stages do not wait for the archive, which comes last: after 4 and 6
	// come 2, and with the commit 3 and 5. Only what store-sync has fetched is committed first.
	if side := n.waku.archive; side != nil {
		o.Store, o.Restore, committed = side.store, side.restore, &side.committed
	}

	// 3. The sync set takes the message's key, for comparisons with other archives.
	if n.set != nil {
		*committed = append(*committed, n.set.Add)
	}

	// 4. The filter puts the message into the queues of subscribed light peers.
	if n.filter != nil {
		stages = append(stages, n.filter.Match, n.filter.Push)
	}

	// 5. The inbox queues the message for the Delivery, which has the application handle it
	// once, also after a crash.
	if n.inbox != nil {
		*committed = append(*committed, n.inbox.add)
	}

	// 6. The application's own stages. They run in a goroutine of their own, so that a slow one
	// costs the application messages, and nobody else.
	o.Stages, o.Application = stages, o.Stages
}

// stored is called by the archive with its answer for each message. The relay runs the
// stages, and then the Syncer learns that a message it fetched is there.
func (n *Node) stored(ctx context.Context, env *message.Envelope, err error) {
	if errors.Is(err, archive.ErrRepaired) {
		n.storedAgain(ctx, env)
	}
	if side := n.waku.archive; side != nil {
		side.stored(ctx, env, n.relayError(env, err))
	} else {
		n.relay.Stored(ctx, env, n.relayError(env, err))
	}
	if n.syncer == nil {
		return
	}
	if errors.Is(err, archive.ErrDuplicate) {
		err = nil // the archive has the message
	}
	n.syncer.Stored(env, err)
}

// storedAgain hands a message that replaces a damaged one to the consumers that need it again. For
// the relay it is a duplicate, which no stage sees. The inbox knows it, unless it has missed the
// damaged one. Both would return errors of env alone, which the archive has decoded.
func (n *Node) storedAgain(ctx context.Context, env *message.Envelope) {
	if n.set != nil {
		_ = n.set.Add(ctx, env)
	}
	if n.inbox != nil {
		_ = n.inbox.add(ctx, env)
	}
}

// relayError returns the relay's error for an answer of the archive.
//
// archive.ErrDuplicate means that this node has delivered the message already, unless
// other nodes write to the same archive. Then n.handled decides: a copy that comes
// after handledLength others, or after a restart, is delivered again.
func (n *Node) relayError(env *message.Envelope, err error) error {
	duplicate := errors.Is(err, archive.ErrDuplicate)
	if err != nil && !duplicate {
		return err
	}
	if errors.Is(err, archive.ErrRepaired) {
		return fmt.Errorf("%w: %w", relay.ErrDuplicate, err)
	}
	if duplicate && n.collides(env) {
		return nil
	}
	delivered := duplicate
	if n.handled != nil {
		delivered = n.markHandled(env) && duplicate
	}
	if delivered {
		return fmt.Errorf("%w: %w", relay.ErrDuplicate, err)
	}
	return nil
}

// collides reports whether the archive has another message with the hash of env, and env was
// not delivered before. By RFC 14's hash anybody can make such a message. Then the second one
// cannot be stored, and would be lost to the application if it counted as a duplicate.
func (n *Node) collides(env *message.Envelope) bool {
	if n.collided == nil {
		return false
	}
	m, err := env.Message(siteCollision)
	if err != nil {
		return false
	}
	hash, err := env.Hash(siteCollision)
	if err != nil {
		return false
	}
	stored, err := n.archive.Get(context.Background(), hash)
	if err != nil {
		return false
	}
	fingerprint := message.Blake3.Sum(env.Topic(), m)
	if counters.Enabled {
		counters.Hash(env.Counts(), siteCollision, len(m.GetPayload()))
		counters.Hash(env.Counts(), siteCollision, len(stored.Message.GetPayload()))
	}
	if message.Blake3.Sum(stored.Topic, stored.Message) == fingerprint {
		return false
	}
	known, _ := n.collided.ContainsOrAdd(fingerprint, struct{}{})
	return !known
}

// markHandled adds a message to n.handled, and reports whether it was there. An
// ephemeral message is in no archive and is not added. The archive has hashed the
// others: nothing is counted here.
func (n *Node) markHandled(env *message.Envelope) (known bool) {
	m, err := env.Message(counters.Site{})
	if err != nil || m.GetEphemeral() {
		return false
	}
	hash, err := env.Hash(counters.Site{})
	if err != nil {
		return false
	}
	known, _ = n.handled.ContainsOrAdd(hash, struct{}{})
	return known
}
