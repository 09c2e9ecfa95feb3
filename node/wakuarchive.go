package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/identity"
	"github.com/msgpath/msgpath/internal/lifecycle"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/relay"
)

const (
	// wakuArchiveQueue is the default of Options.ArchiveQueue in a Waku network, where it is the only
	// queue in which messages wait for a database that is away.
	wakuArchiveQueue = 1024
	// archivePatience is how long a full archive holds up the relay. It is well below the 5 s after
	// which the relay refuses to publish.
	archivePatience = 2 * time.Second
)

var errArchiveBehind = errors.New("the archive's queue is full and does not move")

// A sideArchive puts the archive beside the path of a message, as a Waku network needs it: subscribers
// get what the archive refuses, and go on getting messages while its database is away. A slow archive still
// slows the relay down. A stuck one misses messages, which store sync can fetch later.
type sideArchive struct {
	queue    int  // Options.ArchiveQueue
	syncs    bool // store sync may bring a message again
	patience time.Duration
	logger   *slog.Logger

	// Set before the relay runs.
	archive   *archive.Archive
	runStages func(context.Context, *message.Envelope, error) // Relay.Stored: with an error it only counts the message
	committed []relay.Stage                                   // the consumers that need a message to be stored

	stuck atomic.Bool // a message has waited in vain, and none was taken since

	// Gossip delivers a message before the archive has it, and store sync after that. Invariant: of the two copies
	// of one message only the first is delivered, for as long as these caches remember it.
	//
	// skipped has the messages that gossip has delivered and the archive has not stored. An entry is removed when
	// store sync has stored its message. It stays empty on a node that does not sync.
	skipped *lru.Cache[identity.ID, struct{}]
	// fetched has the recovered messages, which gossip may still bring. Whoever sets an entry's flag delivers it.
	fetched *lru.Cache[identity.ID, *atomic.Bool]

	untimely, behind, failed skips
}

// skips are the messages that were not archived for one cause.
type skips struct {
	count   atomic.Uint64
	warning lifecycle.Warning
}

func newSideArchive(o Options) (*sideArchive, error) {
	skipped, err := lru.New[identity.ID, struct{}](handledLength)
	if err != nil {
		return nil, err
	}
	fetched, err := lru.New[identity.ID, *atomic.Bool](handledLength)
	return &sideArchive{queue: o.ArchiveQueue, syncs: o.Sync, patience: archivePatience, logger: o.Logger, skipped: skipped, fetched: fetched}, err
}

// identityOf returns the identity of a message that the relay has decoded.
func identityOf(env *message.Envelope) identity.ID {
	m, _ := env.Message(counters.Site{})
	hash, _ := env.Hash(counters.Site{})
	return identity.Of(hash, env.Topic(), m)
}

// claim reports whether a message is to be delivered. Of a recovered message and its copy by gossip,
// only the first is.
func (a *sideArchive) claim(env *message.Envelope) bool {
	if a.fetched.Len() == 0 {
		return true
	}
	delivered, ok := a.fetched.Peek(identityOf(env))
	return !ok || !delivered.Swap(true)
}

// recovered reports whether a message came from a peer's archive or outbox, and not by the relay.
func recovered(env *message.Envelope) bool {
	return env.Arrival() == fromArchive || env.Arrival() == fromOutbox
}

// store is the relay's Store. It has the stages run before the archive gets the message.
func (a *sideArchive) store(ctx context.Context, env *message.Envelope) error {
	a.deliver(ctx, env, a.archive.Store)
	return nil
}

// restore is the relay's Restore. Besides recovered messages it gets those published as bytes, by an outbox.
func (a *sideArchive) restore(ctx context.Context, env *message.Envelope) error {
	if recovered(env) { // only the archive knows whether it is new
		a.fetched.ContainsOrAdd(identityOf(env), new(atomic.Bool))
		return a.archive.Restore(ctx, env)
	}
	a.deliver(ctx, env, a.archive.Restore)
	return nil
}

func (a *sideArchive) deliver(ctx context.Context, env *message.Envelope, store relay.Stage) {
	if !a.claim(env) {
		a.runStages(ctx, env, relay.ErrDuplicate)
		return
	}
	a.runStages(ctx, env, nil)
	if err := a.offer(ctx, env, store); err != nil {
		a.skip(env, err)
	}
}

// offer waits for room in the archive's queue, unless the message before has waited in vain.
func (a *sideArchive) offer(ctx context.Context, env *message.Envelope, store relay.Stage) error {
	if a.isStuck() {
		return errArchiveBehind
	}
	ctx, cancel := context.WithTimeout(ctx, a.patience)
	defer cancel()
	err := store(ctx, env)
	if errors.Is(err, context.DeadlineExceeded) {
		a.stuck.Store(true)
		return errArchiveBehind
	}
	if err == nil {
		a.stuck.Store(false)
	}
	return err
}

func (a *sideArchive) isStuck() bool {
	return a.stuck.Load() && a.archive.Stats().Queued >= uint64(a.queue)
}

// ready returns an error while messages pass the archive by. a may be nil.
func (a *sideArchive) ready() error {
	if a != nil && a.isStuck() {
		return fmt.Errorf("node: not ready: %w", errArchiveBehind)
	}
	return nil
}

// stored takes the archive's answer for a message, as [Node.relayError] has translated it.
func (a *sideArchive) stored(ctx context.Context, env *message.Envelope, err error) {
	if err == nil {
		for _, stage := range a.committed {
			_ = stage(ctx, env) // they fail only for a message that does not decode
		}
	}
	if !recovered(env) { // the stages have run
		if err != nil && !errors.Is(err, relay.ErrDuplicate) {
			a.skip(env, err)
		}
		return
	}
	if err == nil && (!a.claim(env) || a.skipped.Remove(identityOf(env))) {
		err = relay.ErrDuplicate
	}
	a.runStages(ctx, env, err)
}

// skip counts and logs a message that was delivered and is not stored.
func (a *sideArchive) skip(env *message.Envelope, err error) {
	if a.syncs {
		a.skipped.Add(identityOf(env), struct{}{})
	}
	cause := &a.failed
	if errors.Is(err, archive.ErrTimestamp) {
		cause = &a.untimely
	} else if errors.Is(err, errArchiveBehind) {
		cause = &a.behind
	}
	cause.count.Add(1)
	if messages := cause.warning.Due(); messages > 0 {
		a.logger.Warn("message delivered and not archived", "topic", env.Topic(), "error", err, "messages", messages)
	}
}
