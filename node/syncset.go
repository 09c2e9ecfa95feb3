package node

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"time"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/internal/upkeep"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/storesync"
)

const (
	scanPageSize    = 2048            // keys that a scan reads between two look-ups of their topics
	scanPauseFactor = 30              // the pause after a scan is this many times as long as the scan took
	refreshTimeout  = 5 * time.Second // how long a sync session waits for a scan
)

// setKeeper updates the sync set, the keys of the archived messages, for changes that no passing message reports.
// It finds the archived messages of a topic that was joined later, and what others have done to a shared archive:
// they insert messages, prune it, and restore it from a backup.
type setKeeper struct {
	set             *storesync.Set
	archive         *archive.Archive
	backend         archive.Backend
	shared          bool // other nodes write to the archive
	logger          *slog.Logger
	refreshRequests chan chan struct{} // run closes each channel that it receives when the set is up to date

	scannedTopics map[string]bool // the topics whose keys have their topic in the set; nil if the last scan failed
	pauseUntil    time.Time       // until then, only a new topic is a reason to scan
}

// fillSyncSet creates the sync set and fills it with the keys in the archive.
func (n *Node) fillSyncSet(ctx context.Context) error {
	n.setKeeper.set = new(storesync.Set)
	n.syncSet = n.setKeeper.set
	if err := n.setKeeper.scan(ctx, n.options.Relay.Topics); err != nil {
		return fmt.Errorf("node: fill sync set: %w", err)
	}
	return nil
}

// refresh waits until the set is up to date. It is called before each sync session. After refreshTimeout
// the session goes on with the set as it is, and a later session finds the rest.
func (k *setKeeper) refresh(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	done := make(chan struct{})
	select {
	case k.refreshRequests <- done:
	case <-ctx.Done():
	}
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// run serves the requests of refresh until ctx ends. joined returns the topics that the node has joined.
func (k *setKeeper) run(ctx context.Context, joined func() []string) {
	for {
		select {
		case done := <-k.refreshRequests:
			if err := k.update(ctx, joined()); err != nil && ctx.Err() == nil {
				k.logger.Warn("archive cannot be compared with the sync set", "error", err)
			}
			close(done)
		case <-ctx.Done():
			return
		}
	}
}

// update scans the archive if keys without a topic may belong to a newly joined topic, or if a shared
// archive has a different number of messages than the set. See also pauseUntil.
func (k *setKeeper) update(ctx context.Context, joined []string) error {
	pauseIsOver := time.Now().After(k.pauseUntil)
	due := k.hasUnscannedTopic(joined) && slices.Contains(k.set.Topics(), "") && (pauseIsOver || k.scannedTopics != nil)
	if k.shared && pauseIsOver && !due {
		size, err := k.backend.Size(ctx)
		if err != nil {
			return err
		}
		due = size.Messages != int64(k.set.Len())
	}
	if !due {
		return nil
	}
	began := time.Now()
	err := k.scan(ctx, joined)
	if err == nil { // the timeout of an unavailable server says nothing about the cost of a scan
		k.pauseUntil = time.Now().Add(scanPauseFactor * time.Since(began))
	}
	return err
}

// hasUnscannedTopic reports whether one of topics is not in k.scannedTopics. The keys of such a topic
// may be in the set without their topic.
func (k *setKeeper) hasUnscannedTopic(topics []string) bool {
	return slices.ContainsFunc(topics, func(topic string) bool { return !k.scannedTopics[topic] })
}

// scan makes the set equal to the archive, and sets the topic of each key whose message is on one of topics.
func (k *setKeeper) scan(ctx context.Context, topics []string) error {
	hasNewTopic := k.hasUnscannedTopic(topics)
	var page []message.Key // keys whose topic is still to be looked up
	var topicErr error     // only logged: a damaged database page must not keep the node from starting
	setTopics := func() {
		found, err := k.archive.TopicsOf(ctx, page, topics)
		for i, topic := range found {
			k.set.SetTopic(topic, page[i])
		}
		page = page[:0]
		topicErr = cmp.Or(topicErr, err)
	}
	k.scannedTopics = nil
	keysRead := 0
	err := k.readKeysAndDropLost(ctx, func(key message.Key) {
		topic, known := k.set.Topic(key)
		if !known {
			k.set.Insert(key)
		}
		if !known || hasNewTopic && topic == "" {
			page = append(page, key)
		}
		keysRead++
		if keysRead%scanPageSize == 0 {
			setTopics()
		}
	})
	if err != nil {
		return err
	}
	setTopics()
	if topicErr != nil {
		k.logger.Warn("some archived messages are left out of store-sync, since their topic cannot be read",
			"error", topicErr)
		return ctx.Err()
	}
	k.scannedTopics = make(map[string]bool)
	for _, topic := range topics {
		k.scannedTopics[topic] = true
	}
	return nil
}

// readKeysAndDropLost calls visit with each key in the archive, and then deletes from the sync set the keys that the
// archive has lost. The next comparison with a peer fetches their messages again. The application does not get
// those messages twice.
func (k *setKeeper) readKeysAndDropLost(ctx context.Context, visit func(message.Key)) error {
	next, stop := iter.Pull(k.set.Keys())
	defer stop()
	// The first call of next takes a snapshot of the set, and must come before the archive is read. A key enters the
	// set only after its commit, so the archive has each key of the snapshot unless it has lost it.
	setKey, more := next()
	lost := make(map[message.Key]bool)
	for key, err := range k.archive.Keys(ctx) {
		if err != nil {
			return err
		}
		for ; more && setKey.Compare(key) <= 0; setKey, more = next() {
			lost[setKey] = true
		}
		delete(lost, key) // also if key comes out of order, after a damaged key
		visit(key)
	}
	for ; more; setKey, more = next() {
		lost[setKey] = true
	}
	for key := range lost {
		if k.set.Delete(key) {
			k.archive.Lost(key.Hash)
		}
	}
	return nil
}

// dropLostKeys deletes from the sync set the keys of the messages that the archive has lost to a failing disk.
func (n *Node) dropLostKeys() {
	if n.syncSet == nil {
		return
	}
	ctx := upkeep.Mark(context.Background()) // the next commit waits for these reads
	if err := n.setKeeper.readKeysAndDropLost(ctx, func(message.Key) {}); err != nil {
		n.logger.Error("archive cannot be compared with the sync set", "error", err)
	}
}
