package archive

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/tidwall/btree"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

var siteRetain = counters.NewSite("archive.retain")

// Memory is a Backend in Go memory. It keeps messages without copying them, and so also the
// received buffers that they are slices of. A message that needs less than half of a large
// buffer is copied.
type Memory struct {
	mu     sync.RWMutex
	closed bool
	rows   map[message.Hash]Row
	keys   *btree.BTreeG[message.Key] // of rows
	bytes  int64                      // of rows
}

// NewMemory returns an empty Memory.
func NewMemory() *Memory {
	less := func(a, b message.Key) bool { return a.Compare(b) < 0 }
	return &Memory{
		rows: make(map[message.Hash]Row),
		keys: btree.NewBTreeGOptions(less, btree.Options{NoLocks: true}),
	}
}

// use returns an error if b is closed or ctx has ended. The caller holds mu.
func (b *Memory) use(ctx context.Context) error {
	if b.closed {
		return ErrClosed
	}
	return ctx.Err()
}

// Insert implements Backend.
func (b *Memory) Insert(ctx context.Context, rows []Row) ([]bool, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := b.use(ctx); err != nil {
		return nil, fmt.Errorf("archive: memory: insert: %w", err)
	}
	fresh := make([]bool, len(rows))
	for i, row := range rows {
		if _, ok := b.rows[row.Key.Hash]; !ok {
			fresh[i] = true
			b.rows[row.Key.Hash] = row.retained()
			b.keys.Set(row.Key)
			b.bytes += SizeOf(row.Topic, row.Message)
		}
	}
	return fresh, nil
}

// Select implements Backend.
func (b *Memory) Select(ctx context.Context, s Selection) ([]Row, error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	if err := b.use(ctx); err != nil {
		return nil, fmt.Errorf("archive: memory: select: %w", err)
	}
	var found []Row
	visit := func(k message.Key) (more bool) {
		row := b.rows[k.Hash]
		if (s.After == nil || k.Compare(*s.After) > 0) && (s.Before == nil || k.Compare(*s.Before) < 0) &&
			(s.Topic == "" || row.Topic == s.Topic) &&
			(len(s.ContentTopics) == 0 || slices.Contains(s.ContentTopics, row.Message.GetContentTopic())) {
			selected := Row{Key: k}
			if s.Data {
				selected = row
			}
			if s.Sizes {
				selected.Size = SizeOf(row.Topic, row.Message)
			}
			found = append(found, selected)
		}
		return len(found) < s.Limit
	}
	switch {
	case len(s.Hashes) > 0:
		var keys []message.Key
		for _, h := range s.Hashes {
			if row, ok := b.rows[h]; ok {
				keys = append(keys, row.Key)
			}
		}
		slices.SortFunc(keys, message.Key.Compare)
		keys = slices.Compact(keys)
		if s.Descending {
			slices.Reverse(keys)
		}
		for i := 0; i < len(keys) && visit(keys[i]); i++ {
		}
	case s.Descending && s.Before != nil:
		b.keys.Descend(*s.Before, visit)
	case s.Descending:
		b.keys.Reverse(visit)
	case s.After != nil:
		b.keys.Ascend(*s.After, visit)
	default:
		b.keys.Scan(visit)
	}
	return found, nil
}

// Delete implements Backend.
func (b *Memory) Delete(ctx context.Context, keys []message.Key) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := b.use(ctx); err != nil {
		return fmt.Errorf("archive: memory: delete: %w", err)
	}
	for _, k := range keys {
		if row, ok := b.rows[k.Hash]; ok && row.Key == k {
			delete(b.rows, k.Hash)
			b.keys.Delete(k)
			b.bytes -= SizeOf(row.Topic, row.Message)
		}
	}
	return nil
}

// Size implements Backend.
func (b *Memory) Size(ctx context.Context) (Size, error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	if err := b.use(ctx); err != nil {
		return Size{}, fmt.Errorf("archive: memory: size: %w", err)
	}
	return Size{Messages: int64(len(b.rows)), Bytes: b.bytes}, nil
}

// Fsync implements Fsyncer. It does nothing: there is no disk.
func (b *Memory) Fsync(context.Context) error { return nil }

// Close implements Backend. It frees the rows.
func (b *Memory) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed, b.rows, b.keys = true, nil, nil
	return nil
}

// smallBuffer is the size up to which a received buffer is kept however little of it is
// used. A message of 10 bytes that was padded to 150 KiB must not keep the padding.
const smallBuffer = 1024

// retained returns r without unknown fields, and with copies of its bytes if these would
// keep a buffer that is mostly unused.
func (r Row) retained() Row {
	m := r.Message
	switch {
	case r.wasteful(len(m.GetPayload()) + len(m.GetContentTopic()) + len(m.GetMeta()) + len(m.GetRateLimitProof())):
		m = known(m)
		m.ContentTopic = strings.Clone(m.ContentTopic)
		m.Payload = r.copyPayload()
		m.Meta = bytes.Clone(m.Meta)
		m.RateLimitProof = bytes.Clone(m.RateLimitProof)
	case len(m.ProtoReflect().GetUnknown()) > 0:
		m = known(m)
	}
	return Row{Key: r.Key, Topic: r.Topic, Message: m}
}

// wasteful reports whether so many kept bytes are less than half of a large buffer.
func (r Row) wasteful(kept int) bool { return r.wire > smallBuffer && kept < r.wire/2 }

// HeldPayload returns the payload for a backend that keeps it in memory: the message's own
// bytes, or a copy if these would keep a buffer that is mostly unused.
func (r Row) HeldPayload() []byte {
	if payload := r.Message.GetPayload(); !r.wasteful(len(payload)) {
		return payload
	}
	return r.copyPayload()
}

func (r Row) copyPayload() []byte {
	payload := r.Message.GetPayload()
	if counters.Enabled {
		counters.Copy(r.counts, siteRetain, len(payload))
	}
	return bytes.Clone(payload)
}

// known returns a message with the known fields of m, sharing their bytes.
func known(m *pb.WakuMessage) *pb.WakuMessage {
	k := &pb.WakuMessage{
		Payload: m.Payload, ContentTopic: m.ContentTopic, Meta: m.Meta, RateLimitProof: m.RateLimitProof,
	}
	if m.Version != nil {
		k.Version = proto.Uint32(m.GetVersion())
	}
	if m.Timestamp != nil {
		k.Timestamp = proto.Int64(m.GetTimestamp())
	}
	if m.Ephemeral != nil {
		k.Ephemeral = proto.Bool(m.GetEphemeral())
	}
	return k
}
