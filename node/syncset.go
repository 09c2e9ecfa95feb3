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
	scanPage  = 2048            // keys whose topics are looked up together
	scanPause = 30              // a shared archive is left alone for so many times as long as its last scan took
	scanWait  = 5 * time.Second // most that a session waits for a scan
)

// setKeeper keeps the sync set equal to the archive where the message path cannot: it finds the archived
// messages of a topic that was joined later, and what others have done to a shared archive. They insert,
// prune, and restore it from a backup.
type setKeeper struct {
	set     *storesync.Set
	archive *archive.Archive
	backend archive.Backend
	shared  bool // other nodes write to the archive
	logger  *slog.Logger
	asked   chan chan struct{} // by sessions, each with a channel to close when the set is up to date

	topics map[string]bool // whose keys have their topic in the set; nil: the last scan failed
	rested time.Time       // before this, only a new topic is a reason to scan
}

// fillSet makes the sync set from the messages in the archive.
func (n *Node) fillSet(ctx context.Context) error {
	n.keeper.set = new(storesync.Set)
	n.set = n.keeper.set
	if err := n.keeper.scan(ctx, n.options.Relay.Topics); err != nil {
		return fmt.Errorf("node: fill sync set: %w", err)
	}
	return nil
}

// refresh waits until the set is up to date. After scanWait the session goes on with the set as it is,
// and a later one finds the rest.
func (k *setKeeper) refresh(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, scanWait)
	defer cancel()
	done := make(chan struct{})
	select {
	case k.asked <- done:
	case <-ctx.Done():
	}
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// run serves refresh until ctx ends. joined returns the topics of the node.
func (k *setKeeper) run(ctx context.Context, joined func() []string) {
	for {
		select {
		case done := <-k.asked:
			if err := k.update(ctx, joined()); err != nil && ctx.Err() == nil {
				k.logger.Warn("archive cannot be compared with the sync set", "error", err)
			}
			close(done)
		case <-ctx.Done():
			return
		}
	}
}

// update scans the archive if there is a reason to.
func (k *setKeeper) update(ctx context.Context, joined []string) error {
	rested := time.Now().After(k.rested)
	due := k.lacks(joined) && slices.Contains(k.set.Topics(), "") && (rested || k.topics != nil)
	if k.shared && rested && !due {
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
	if err == nil { // the time-out of a server that is away says nothing about the cost of a scan
		k.rested = time.Now().Add(scanPause * time.Since(began))
	}
	return err
}

// lacks reports whether keys on one of the topics may be without it.
func (k *setKeeper) lacks(topics []string) bool {
	return slices.ContainsFunc(topics, func(topic string) bool { return !k.topics[topic] })
}

// scan makes the set equal to the archive, with the topic of each key that is on one of these.
func (k *setKeeper) scan(ctx context.Context, topics []string) error {
	again := k.lacks(topics)
	var page []message.Key // without a topic in the set
	var unread error       // a damaged page of the database must not keep the node from starting
	setTopics := func() {
		found, err := k.archive.TopicsOf(ctx, page, topics)
		for i, topic := range found {
			k.set.SetTopic(topic, page[i])
		}
		page, unread = page[:0], cmp.Or(unread, err)
	}
	k.topics = nil
	read := 0
	err := k.readKeys(ctx, func(key message.Key) {
		topic, known := k.set.Topic(key)
		if !known {
			k.set.Insert(key)
		}
		if !known || again && topic == "" {
			page = append(page, key)
		}
		if read++; read%scanPage == 0 {
			setTopics()
		}
	})
	if err != nil {
		return err
	}
	if setTopics(); unread != nil {
		k.logger.Warn("some archived messages are left out of store-sync, since their topic cannot be read", "error", unread)
		return ctx.Err()
	}
	k.topics = make(map[string]bool)
	for _, topic := range topics {
		k.topics[topic] = true
	}
	return nil
}

// readKeys calls each with the keys of the archive, and then takes those out of the sync set that the
// archive has lost. The next comparison with a peer fetches them again. The application does not get
// them twice.
func (k *setKeeper) readKeys(ctx context.Context, each func(message.Key)) error {
	next, stop := iter.Pull(k.set.Keys())
	defer stop()
	named, more := next() // before the archive is read: a key enters the set after its commit
	lost := make(map[message.Key]bool)
	for key, err := range k.archive.Keys(ctx) {
		if err != nil {
			return err
		}
		for ; more && named.Compare(key) <= 0; named, more = next() {
			lost[named] = true
		}
		delete(lost, key) // also of a key that is out of order, behind a damaged one
		each(key)
	}
	for ; more; named, more = next() {
		lost[named] = true
	}
	for key := range lost {
		if k.set.Delete(key) {
			k.archive.Lost(key.Hash)
		}
	}
	return nil
}

// forgetLost takes the messages out of the sync set that a failing disk has taken from the archive.
func (n *Node) forgetLost() {
	if n.set == nil {
		return
	}
	ctx := upkeep.Mark(context.Background()) // the next commit waits for these reads
	if err := n.keeper.readKeys(ctx, func(message.Key) {}); err != nil {
		n.logger.Error("archive cannot be compared with the sync set", "error", err)
	}
}
