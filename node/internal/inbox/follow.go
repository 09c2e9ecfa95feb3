package inbox

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/message"
)

const (
	firstRetry = time.Second      // after the Delivery has refused messages; doubles
	lastRetry  = 15 * time.Second // up to this
	sharedScan = time.Second      // least pause between two scans of an archive that other nodes write to
	scanPause  = 30               // and it is left alone for so many times as long as its last scan took
)

// Archive is what a Feed needs of the archive in which messages wait.
type Archive struct {
	Topics func() []string // that the node has joined
	Select func(context.Context, archive.Selection) ([]archive.Row, error)
	Encode func(archive.Row) (*message.Envelope, error)
	Shared bool // other nodes write to it
}

// Follow accepts the messages that wait in the archive, until ctx ends. Those whose keys are not known,
// as after a crash, it finds by a scan: it looks for the receipt of each archived message. That needs no
// position in the archive, which would be wrong after a restore of either database.
func (b *Feed) Follow(ctx context.Context, a Archive) {
	ended := sync.OnceFunc(func() { close(b.scanned) })
	var (
		retry, shared <-chan time.Time
		pause         = firstRetry
		offered       map[message.Hash]bool
		scanFailure   error
		again         bool // a scan is due that nobody has asked for
	)
	for {
		b.acceptBacklog(ctx, a)
		b.mu.Lock()
		scans := b.scans
		b.mu.Unlock()
		if (scans > 0 || again) && scanFailure == nil {
			began := time.Now()
			offered, scanFailure = b.scan(ctx, a, offered)
			b.endScan(ctx, scans, scanFailure)
			ended()
			if again = scanFailure != nil; a.Shared { // others store messages that this node never receives
				shared = time.After(max(sharedScan, scanPause*time.Since(began)))
			}
		}

		b.mu.Lock()
		if len(b.refused) == 0 && scanFailure == nil {
			b.failure, pause = nil, firstRetry
		} else if retry == nil {
			retry, pause = time.After(pause), min(2*pause, lastRetry)
		}
		b.mu.Unlock()
		select {
		case <-b.changed:
		case <-retry:
			retry, scanFailure = nil, nil
			b.acceptRefused(ctx, a)
		case <-shared:
			again = true
		case <-ctx.Done():
			return
		}
	}
}

// endScan notes the result of a scan that began when so many were asked for.
func (b *Feed) endScan(ctx context.Context, scans uint64, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err == nil {
		b.scans -= scans
	} else if ctx.Err() == nil {
		b.failure = err
		b.options.Logger.Warn("inbox cannot look for archived messages, and tries again", "error", err)
	}
}

// Rescan has Follow look at the whole archive.
func (b *Feed) Rescan() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.scans++
	signal(b.changed)
}

// FirstScan returns a channel that is closed when the messages of before the start were looked at.
func (b *Feed) FirstScan() <-chan struct{} { return b.scanned }

// Pruned counts messages that the retention has deleted while only a scan could tell whether they were
// accepted. Known ones are counted when they are not found. topicOf returns a message's topic if it
// knows it, and may be nil.
func (b *Feed) Pruned(keys []message.Key, topicOf func(message.Key) (string, bool)) {
	b.mu.Lock()
	due := b.scans > 0
	b.mu.Unlock()
	if !due {
		return
	}
	n := 0
	for _, k := range keys {
		topic, known := "", false
		if topicOf != nil {
			topic, known = topicOf(k)
		}
		if k.Timestamp >= b.since && (!known || b.Handles(topic)) {
			n++
		}
	}
	if n == 0 {
		return
	}
	b.unchecked.Add(uint64(n))
	if messages := b.pruneWarning.DueAfter(n); messages > 0 {
		b.options.Logger.Warn("retention deleted messages that the inbox may not have accepted", "messages", messages)
	}
}

// acceptBacklog accepts the backlog in its order. A page stays in it meanwhile, so that later messages do
// not pass it by way of the queue.
func (b *Feed) acceptBacklog(ctx context.Context, a Archive) {
	for pages := b.waiting()/archive.MaxHashes + 1; pages > 0 && ctx.Err() == nil; pages-- { // later arrivals signal
		b.mu.Lock()
		page := b.backlog[:min(len(b.backlog), archive.MaxHashes)]
		b.mu.Unlock()
		if len(page) == 0 {
			return
		}
		b.acceptQueued(ctx)
		if err := b.acceptKeys(ctx, a, page); err != nil && ctx.Err() == nil {
			b.refuse(page, err)
		}
		b.mu.Lock()
		if b.backlog = b.backlog[len(page):]; len(b.backlog) == 0 {
			b.backlog = nil
		}
		b.mu.Unlock()
	}
}

// acceptRefused makes another attempt for each refused message.
func (b *Feed) acceptRefused(ctx context.Context, a Archive) {
	b.mu.Lock()
	all := b.refused
	b.mu.Unlock()
	for page := range slices.Chunk(all, archive.MaxHashes) {
		keys, err := b.withoutReceipt(ctx, page)
		if err != nil { // the database is away: the rest would fail too
			return
		}
		err = b.acceptKeys(ctx, a, keys)
		if ctx.Err() != nil {
			return
		}
		b.mu.Lock()
		b.refused = b.refused[len(page):]
		b.mu.Unlock()
		if err != nil {
			b.refuse(keys, err)
		}
	}
}

func (b *Feed) withoutReceipt(ctx context.Context, keys []message.Key) (missing []message.Key, err error) {
	indexes, err := b.Missing(ctx, keys)
	for _, i := range indexes {
		missing = append(missing, keys[i])
	}
	return missing, err
}

// acceptKeys accepts up to archive.MaxHashes archived messages, in the order of keys. They are encoded
// again: an archive keeps fields and not the bytes.
func (b *Feed) acceptKeys(ctx context.Context, a Archive, keys []message.Key) error {
	if len(keys) == 0 {
		return nil
	}
	wanted := archive.Selection{Data: true, Limit: len(keys)}
	for _, k := range keys {
		wanted.Hashes = append(wanted.Hashes, k.Hash)
	}
	rows, err := a.Select(ctx, wanted)
	if err != nil {
		return err
	}
	found := make(map[message.Key]archive.Row, len(rows))
	for _, r := range rows {
		found[r.Key] = r
	}
	var envs []*message.Envelope
	var gone []message.Key
	why := "the retention deleted them from the archive, or they were corrupt, before they were accepted"
	for _, k := range keys {
		r, ok := found[k]
		if !ok {
			gone = append(gone, k)
			continue
		}
		env, err := a.Encode(r)
		if err != nil { // the limits were wider when it was stored
			gone, why = append(gone, k), fmt.Sprintf("archived message %v cannot be encoded: %v", k.Hash, err)
			continue
		}
		envs = append(envs, env)
	}
	if len(envs) > 0 {
		if _, err := b.AcceptEnvelopes(ctx, envs); err != nil {
			return err
		}
	}
	if len(gone) == 0 {
		return nil
	}
	if gone, err = b.withoutReceipt(ctx, gone); len(gone) > 0 {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.lose(len(gone), why)
	}
	return err
}

// scan accepts the archived messages that have no receipt by their hash. With delivery.Options.Key none has,
// so it returns those that it has offered, and leaves out those of the scan before.
func (b *Feed) scan(ctx context.Context, a Archive, before map[message.Hash]bool) (offered map[message.Hash]bool, err error) {
	if a.Shared { // no other archive is scanned regularly
		offered = make(map[message.Hash]bool)
	}
	for _, topic := range a.Topics() {
		if b.Handles(topic) {
			err = errors.Join(err, b.scanTopic(ctx, a, topic, before, offered))
		}
	}
	return offered, err
}

func (b *Feed) scanTopic(ctx context.Context, a Archive, topic string, before, offered map[message.Hash]bool) error {
	page := archive.Selection{Topic: topic, After: &message.Key{Timestamp: b.since}, Limit: archive.MaxHashes}
	for {
		rows, err := a.Select(ctx, page)
		if err != nil || len(rows) == 0 {
			return err
		}
		page.After = &rows[len(rows)-1].Key
		keys := make([]message.Key, len(rows))
		for i, r := range rows {
			keys[i] = r.Key
		}
		if keys, err = b.withoutReceipt(ctx, keys); err != nil {
			return err
		}
		if offered != nil {
			for _, k := range keys {
				offered[k.Hash] = true
			}
		}
		keys = slices.DeleteFunc(keys, func(k message.Key) bool { return before[k.Hash] })
		if err := b.acceptKeys(ctx, a, keys); err != nil && ctx.Err() == nil {
			b.refuse(keys, err)
		}
		b.acceptBacklog(ctx, a) // a long scan must not hold up new messages
	}
}
