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
	"github.com/msgpath/msgpath/internal/base/upkeep"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/storesync"
)

const (
	scanPageSize    = 2048            // a scan looks up the topics of keys in batches, after reading this many keys
	scanPauseFactor = 30              // the pause after a scan is this many times as long as the scan took
	refreshTimeout  = 5 * time.Second // how long a sync session waits for a scan
)

// syncSetUpdater keeps the sync set, which has the key and topic of each archived message, equal to the archive. A
// message that this node stores is added to the set at once; the updater scans the archive for the other changes. It
// finds the archived messages of a topic that was joined after the start. In a shared archive, it also finds what
// others have changed by inserting messages, pruning, or restoring a backup.
type syncSetUpdater struct {
	set             *storesync.Set
	archive         *archive.Archive
	backend         archive.Backend
	shared          bool // other nodes write to the archive
	logger          *slog.Logger
	refreshRequests chan chan struct{} // from refresh; run closes each received channel once the set is up to date

	// scannedTopics has the topics that the last scan looked for, or is nil if that scan failed. A message on another
	// topic may be in the set with the topic "", which means unknown.
	scannedTopics map[string]bool
	pauseUntil    time.Time // before this time, update scans only for a newly joined topic
}

// fillSyncSet creates the sync set and fills it with the keys in the archive.
func (n *Node) fillSyncSet(ctx context.Context) error {
	n.syncSetUpdater.set = new(storesync.Set)
	n.syncSet = n.syncSetUpdater.set
	if err := n.syncSetUpdater.scan(ctx, n.options.Relay.Topics); err != nil {
		return fmt.Errorf("node: fill sync set: %w", err)
	}
	return nil
}

// refresh waits until the set is up to date. It is called before each sync session. After refreshTimeout
// the session goes on with the set as it is, and a later session finds the rest.
func (u *syncSetUpdater) refresh(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	done := make(chan struct{})
	select {
	case u.refreshRequests <- done:
	case <-ctx.Done():
	}
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// run serves the requests of refresh until ctx ends. joined returns the topics that the node has joined.
func (u *syncSetUpdater) run(ctx context.Context, joined func() []string) {
	for {
		select {
		case done := <-u.refreshRequests:
			if err := u.update(ctx, joined()); err != nil && ctx.Err() == nil {
				u.logger.Warn("archive cannot be compared with the sync set", "error", err)
			}
			close(done)
		case <-ctx.Done():
			return
		}
	}
}

// update scans the archive in two cases:
//
//   - A topic was newly joined, and the set has keys of unknown topic, which may belong to the new topic.
//   - A shared archive has a different number of messages than the set.
//
// Before u.pauseUntil, update scans only in the first case, and only if the last scan succeeded.
func (u *syncSetUpdater) update(ctx context.Context, joined []string) error {
	pauseIsOver := time.Now().After(u.pauseUntil)
	mayHaveKeysOfNewTopic := u.hasUnscannedTopic(joined) && slices.Contains(u.set.Topics(), "")
	lastScanSucceeded := u.scannedTopics != nil
	needsScan := mayHaveKeysOfNewTopic && (pauseIsOver || lastScanSucceeded)
	if u.shared && pauseIsOver && !needsScan {
		size, err := u.backend.Size(ctx)
		if err != nil {
			return err
		}
		needsScan = size.Messages != int64(u.set.Len())
	}
	if !needsScan {
		return nil
	}
	began := time.Now()
	err := u.scan(ctx, joined)
	// A failed scan may have waited for an unavailable server, so its duration says nothing about the cost of a scan.
	if err == nil {
		u.pauseUntil = time.Now().Add(scanPauseFactor * time.Since(began))
	}
	return err
}

// hasUnscannedTopic reports whether one of topics is not in u.scannedTopics.
func (u *syncSetUpdater) hasUnscannedTopic(topics []string) bool {
	return slices.ContainsFunc(topics, func(topic string) bool { return !u.scannedTopics[topic] })
}

// scan makes the set equal to the archive, and sets the topic of each key whose message is on one of topics.
func (u *syncSetUpdater) scan(ctx context.Context, topics []string) error {
	hasNewTopic := u.hasUnscannedTopic(topics)
	var page []message.Key // keys whose topic is still to be looked up
	var topicErr error     // logged, not returned: a damaged database page must not keep the node from starting
	setTopics := func() {
		found, err := u.archive.TopicsOf(ctx, page, topics)
		for i, topic := range found {
			u.set.SetTopic(topic, page[i])
		}
		page = page[:0]
		topicErr = cmp.Or(topicErr, err)
	}
	u.scannedTopics = nil
	keysRead := 0
	err := u.readKeysAndDropLost(ctx, func(key message.Key) {
		topic, known := u.set.Topic(key)
		if !known {
			u.set.Insert(key)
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
		u.logger.Warn("some archived messages are left out of store-sync, since their topic cannot be read",
			"error", topicErr)
		return ctx.Err()
	}
	u.scannedTopics = make(map[string]bool)
	for _, topic := range topics {
		u.scannedTopics[topic] = true
	}
	return nil
}

// readKeysAndDropLost calls visit with each key in the archive, and then deletes from the sync set the keys that are no
// longer in the archive. The next sync session fetches their messages again. Archive.Lost is called for each
// deleted key, so that the application does not get the message a second time.
func (u *syncSetUpdater) readKeysAndDropLost(ctx context.Context, visit func(message.Key)) error {
	next, stop := iter.Pull(u.set.Keys())
	defer stop()
	// The first call of next takes a snapshot of the set, and must come before the archive is read. A key enters the
	// set only after its commit, so the archive has each key of the snapshot unless it has lost it.
	setKey, more := next()
	lost := make(map[message.Key]bool)
	for key, err := range u.archive.Keys(ctx) {
		if err != nil {
			return err
		}
		for ; more && setKey.Compare(key) <= 0; setKey, more = next() {
			lost[setKey] = true
		}
		// The archive has key, so it is not lost. The loop above may have added it to lost just now, or in an earlier
		// iteration if a damaged key has broken the archive's sort order.
		delete(lost, key)
		visit(key)
	}
	for ; more; setKey, more = next() {
		lost[setKey] = true
	}
	for key := range lost {
		if u.set.Delete(key) {
			u.archive.Lost(key.Hash)
		}
	}
	return nil
}

// dropLostKeys deletes from the sync set the keys of the messages that the archive has lost to a failing disk.
func (n *Node) dropLostKeys() {
	if n.syncSet == nil {
		return
	}
	// The archive's next commit waits for these reads. upkeep.Mark keeps them from queuing behind client queries.
	ctx := upkeep.Mark(context.Background())
	if err := n.syncSetUpdater.readKeysAndDropLost(ctx, func(message.Key) {}); err != nil {
		n.logger.Error("archive cannot be compared with the sync set", "error", err)
	}
}
