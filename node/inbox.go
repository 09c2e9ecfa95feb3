package node

import (
	"context"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/delivery"
	"github.com/msgpath/msgpath/internal/lifecycle"
	"github.com/msgpath/msgpath/message"
)

var siteInbox = counters.NewSite("node.inbox")

const (
	inboxQueue   = 256       // messages that wait in memory to be accepted
	inboxBacklog = 1 << 18   // keys of messages that wait in the archive, 10 MB; a scan finds further ones
	lossShown    = time.Hour // how long a lost message is reported as trouble
)

// Arrivals of messages that gossip has not brought.
var (
	fromArchive = message.Arrival{From: "archive"} // by store-sync
	fromOutbox  = message.Arrival{From: "outbox"}  // from a sender that waits for confirmation
)

// inbox gives messages to the node's Delivery, in the order in which the archive has committed them. No
// stage waits for the Delivery's database: while it is slow or fails, the inbox keeps the keys of
// messages, and follow reads them from the archive later.
type inbox struct {
	Delivery
	node     *Node
	since    int64 // messages from archives with a lower timestamp are skipped
	synced   bool  // except those that store-sync fetches
	diagnose atomic.Pointer[func(context.Context, delivery.Status) (delivery.Health, error)]

	queued    chan struct{} // holds a value when queue has grown
	changed   chan struct{} // holds a value when follow has more to do
	scanned   chan struct{} // closed when the first scan has ended, or the database has failed it
	accepting sync.Mutex    // held from taking the queue until it is accepted

	mu      sync.Mutex
	queue   []*message.Envelope
	backlog []message.Key // arrived after all of queue
	refused []message.Key // not accepted at an attempt; apart, so that they keep no other message out
	scans   uint64        // scans that were asked for since the last complete one began
	failure error         // why messages are in refused, or a scan has failed
	lostAt  time.Time
	lostWhy string

	lost      atomic.Uint64 // not accepted, and not in the archive
	unchecked atomic.Uint64 // pruned while a scan was due
	skipped   atomic.Uint64 // older than since

	lossWarning, pruneWarning, skipWarning, failWarning lifecycle.Warning
}

func newInbox(n *Node) *inbox {
	b := &inbox{
		Delivery: n.options.Delivery, node: n, since: math.MinInt64, scans: 1,
		queued: make(chan struct{}, 1), changed: make(chan struct{}, 1), scanned: make(chan struct{}),
	}
	if since := b.Since(); !since.IsZero() {
		b.since = since.UnixNano()
	}
	// The release that created a skipping consumer with HistoryAuto handled all that store-sync fetched.
	h, ok := b.Delivery.(interface{ History() delivery.History })
	b.synced = n.syncAsked && (!ok || h.History() == delivery.HistoryAuto)
	b.skipWarning.Interval = time.Hour
	return b
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// add is the relay's stage.
func (b *inbox) add(_ context.Context, env *message.Envelope) error {
	if !b.Handles(env.Topic()) || b.skips(env) {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	room := len(b.queue) < inboxQueue
	if !room || len(b.backlog) > 0 {
		if key, ok := b.archived(env); ok {
			b.backlog = b.keep(b.backlog, key)
			return nil
		}
	}
	if !room {
		b.lose(1, "the inbox's queue is full, and they are in no archive")
		return nil
	}
	b.queue = append(b.queue, env)
	signal(b.queued)
	return nil
}

// skips reports whether a message is history that the consumer does not want.
func (b *inbox) skips(env *message.Envelope) bool {
	if b.since == math.MinInt64 || b.synced || env.Arrival() != fromArchive {
		return false
	}
	if m, err := env.Message(counters.Site{}); err != nil || m.GetTimestamp() >= b.since { // decoded before
		return false
	}
	b.skipped.Add(1)
	if messages := b.skipWarning.Due(); messages > 0 {
		b.node.logger.Warn("inbox skips messages from before the consumer: set delivery.Options.History to HandleHistory to have them handled",
			"messages", messages, "before", b.Since())
	}
	return true
}

// unskip accepts an archived message that may have been skipped, since its sender waits for it. b may be nil.
func (b *inbox) unskip(topic string, key message.Key) {
	if b == nil || key.Timestamp >= b.since || !b.Handles(topic) {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.backlog = b.keep(b.backlog, key)
}

// archived returns the key of a message, unless the archive does not keep it.
func (b *inbox) archived(env *message.Envelope) (message.Key, bool) {
	if m, err := env.Message(counters.Site{}); err != nil || b.node.archive == nil || m.GetEphemeral() {
		return message.Key{}, false
	}
	key, err := env.Key(counters.Site{}) // hashed for the archive
	return key, err == nil
}

// keep appends keys to backlog or refused, or leaves them to a scan if the list is full. The caller holds b.mu.
func (b *inbox) keep(list []message.Key, keys ...message.Key) []message.Key {
	defer signal(b.changed)
	if len(list)+len(keys) > inboxBacklog {
		b.scans++
		return list
	}
	return append(list, keys...)
}

// lose counts and logs messages that will never be handled. The caller holds b.mu.
func (b *inbox) lose(messages int, why string) {
	b.lost.Add(uint64(messages))
	b.lostAt, b.lostWhy = time.Now(), why
	if messages := b.lossWarning.DueAfter(messages); messages > 0 {
		b.node.logger.Error("inbox lost messages", "messages", messages, "cause", why)
	}
}

// run accepts queued messages, all that wait at once. When ctx ends it accepts the last ones.
func (b *inbox) run(ctx context.Context) error {
	for stopping := false; !stopping; {
		select {
		case <-b.queued:
		case <-ctx.Done():
			stopping = true
		}
		b.acceptQueued(context.WithoutCancel(ctx))
	}
	return nil
}

// acceptQueued returns when all messages that were in the queue are accepted or refused.
func (b *inbox) acceptQueued(ctx context.Context) {
	b.accepting.Lock()
	defer b.accepting.Unlock()
	b.mu.Lock()
	envs := b.queue
	b.queue = nil
	b.mu.Unlock()
	if len(envs) == 0 {
		return
	}
	_, err := b.AcceptEnvelopes(ctx, envs)
	if err == nil {
		return
	}
	var keys []message.Key
	for _, env := range envs {
		if key, ok := b.archived(env); ok {
			keys = append(keys, key)
		}
	}
	b.refuse(keys, err)
	if lost := len(envs) - len(keys); lost > 0 {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.lose(lost, fmt.Sprintf("they are in no archive: %v", err))
	}
}

// refuse has follow try again with messages that were not accepted.
func (b *inbox) refuse(keys []message.Key, err error) {
	if len(keys) == 0 {
		return
	}
	if messages := b.failWarning.DueAfter(len(keys)); messages > 0 {
		b.node.logger.Warn("inbox did not accept messages, which wait in the archive", "messages", messages, "error", err)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refused, b.failure = b.keep(b.refused, keys...), err
}

// waiting returns how many messages are known to wait in the archive.
func (b *inbox) waiting() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.backlog) + len(b.refused)
}

// trouble returns why messages do not reach the Delivery, or nil.
func (b *inbox) trouble() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.failure != nil:
		return fmt.Errorf("messages wait in the node's archive, since the inbox does not accept them: %w", b.failure)
	case !b.lostAt.IsZero() && time.Since(b.lostAt) < lossShown:
		return fmt.Errorf("the node has lost %d messages before the inbox accepted them (%s): it needs an archive whose retention outlasts the database's delays",
			b.lost.Load(), b.lostWhy)
	}
	return nil
}
