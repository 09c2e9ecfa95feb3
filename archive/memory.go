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
// buffer is copied. A query scans a snapshot, so that no insert waits for it.
type Memory struct {
	mu         sync.Mutex
	closed     bool
	rows       *btree.BTreeG[heldRow]
	timestamps map[message.Hash]int64 // of rows
	bytes      int64                  // of rows
}

// heldRow is a row of a Memory.
type heldRow struct {
	key     message.Key
	topic   string
	message *pb.WakuMessage
}

func newHeldRows() *btree.BTreeG[heldRow] {
	return btree.NewBTreeGOptions(func(a, b heldRow) bool { return a.key.Compare(b.key) < 0 }, btree.Options{NoLocks: true})
}

// NewMemory returns an empty Memory.
func NewMemory() *Memory {
	return &Memory{rows: newHeldRows(), timestamps: make(map[message.Hash]int64)}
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
		if _, ok := b.timestamps[row.Key.Hash]; !ok {
			fresh[i] = true
			b.timestamps[row.Key.Hash] = row.Key.Timestamp
			b.rows.Set(row.retained())
			b.bytes += SizeOf(row.Topic, row.Message)
		}
	}
	return fresh, nil
}

// candidates returns a tree of the caller's own with the rows that have these hashes, or with all rows if
// there is no hash. That one shares its nodes with b.rows, until an insert or a deletion copies them.
func (b *Memory) candidates(ctx context.Context, hashes []message.Hash) (*btree.BTreeG[heldRow], error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := b.use(ctx); err != nil {
		return nil, err
	}
	if len(hashes) == 0 {
		return b.rows.Copy(), nil
	}
	rows := newHeldRows()
	for _, h := range hashes {
		if row, ok := b.rows.Get(heldRow{key: message.Key{Timestamp: b.timestamps[h], Hash: h}}); ok {
			rows.Set(row)
		}
	}
	return rows, nil
}

// Select implements Backend.
func (b *Memory) Select(ctx context.Context, s Selection) (found []Row, err error) {
	rows, err := b.candidates(ctx, s.Hashes)
	visited := 0
	visit := func(row heldRow) (more bool) {
		if visited++; visited%1024 == 0 {
			err = ctx.Err()
		}
		early, late := s.After != nil && row.key.Compare(*s.After) <= 0, s.Before != nil && row.key.Compare(*s.Before) >= 0
		if err != nil || early && s.Descending || late && !s.Descending {
			return false
		}
		if !early && !late && (s.Topic == "" || row.topic == s.Topic) &&
			(len(s.ContentTopics) == 0 || slices.Contains(s.ContentTopics, row.message.GetContentTopic())) {
			selected := Row{Key: row.key}
			if s.Data {
				selected.Topic, selected.Message = row.topic, row.message
			}
			if s.Sizes {
				selected.Size = SizeOf(row.topic, row.message)
			}
			found = append(found, selected)
		}
		return len(found) < s.Limit
	}
	switch {
	case err != nil:
	case s.Descending && s.Before != nil:
		rows.Descend(heldRow{key: *s.Before}, visit)
	case s.Descending:
		rows.Reverse(visit)
	case s.After != nil:
		rows.Ascend(heldRow{key: *s.After}, visit)
	default:
		rows.Scan(visit)
	}
	if err != nil {
		return nil, fmt.Errorf("archive: memory: select: %w", err)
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
		if row, ok := b.rows.Delete(heldRow{key: k}); ok {
			delete(b.timestamps, k.Hash)
			b.bytes -= SizeOf(row.topic, row.message)
		}
	}
	return nil
}

// Size implements Backend.
func (b *Memory) Size(ctx context.Context) (Size, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := b.use(ctx); err != nil {
		return Size{}, fmt.Errorf("archive: memory: size: %w", err)
	}
	return Size{Messages: int64(b.rows.Len()), Bytes: b.bytes}, nil
}

// Fsync implements Fsyncer. It does nothing: there is no disk.
func (b *Memory) Fsync(context.Context) error { return nil }

// Close implements Backend. It frees the rows.
func (b *Memory) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed, b.rows, b.timestamps = true, nil, nil
	return nil
}

// smallBuffer is the size up to which a received buffer is kept however little of it is
// used. A message of 10 bytes that was padded to 150 KiB must not keep the padding.
const smallBuffer = 1024

// retained returns r without unknown fields, and with copies of its bytes if these would
// keep a buffer that is mostly unused.
func (r Row) retained() heldRow {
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
	return heldRow{r.Key, r.Topic, m}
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
