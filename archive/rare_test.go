package archive_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

// damagedBackend returns the row with the given timestamp as damaged, with a wrong key.
type damagedBackend struct {
	archive.Backend
	timestamp int64
}

func newDamagedBackend(t *testing.T, messages int, damaged int64) damagedBackend {
	b := damagedBackend{archive.NewMemory(), damaged}
	for i := range int64(messages) {
		key := message.Key{Timestamp: i, Hash: message.Hash{1, byte(i), byte(i >> 8)}}
		if _, err := b.Insert(t.Context(), []archive.Row{{Key: key, Topic: "t", Message: &pb.WakuMessage{Timestamp: &i}}}); err != nil {
			t.Fatal(err)
		}
	}
	return b
}

func (b damagedBackend) Select(ctx context.Context, s archive.Selection) ([]archive.Row, error) {
	rows, err := b.Backend.Select(ctx, s)
	for i := range rows {
		if rows[i].Key.Timestamp == b.timestamp {
			rows[i] = archive.Row{Key: message.Key{Timestamp: 1 << 60}, Damaged: true}
		}
	}
	return rows, err
}

func TestKeysLeavesOutDamagedRows(t *testing.T) {
	for _, damaged := range []int64{5, 511} { // 511 is the last row of the first page
		n := 0
		for _, err := range archive.Keys(t.Context(), newDamagedBackend(t, 1000, damaged)) {
			if err != nil {
				t.Fatal(err)
			}
			n++
		}
		if n != 999 {
			t.Errorf("row %d is damaged: %d keys, want 999", damaged, n)
		}
	}
}

// emptiedBackend deletes all rows whenever Size reports more than maxBytes, as if another archive had just pruned.
type emptiedBackend struct {
	archive.Backend
	selects atomic.Int64
}

const (
	maxBytes   = 1000
	maxSelects = 10_000 // more calls of Select indicate an endless loop
)

func (b *emptiedBackend) Size(ctx context.Context) (archive.Size, error) {
	size, err := b.Backend.Size(ctx)
	for key := range archive.Keys(ctx, b.Backend) {
		if size.Bytes > maxBytes {
			err = errors.Join(err, b.Delete(ctx, []message.Key{key}))
		}
	}
	return size, err
}

func (b *emptiedBackend) Select(ctx context.Context, s archive.Selection) ([]archive.Row, error) {
	if b.selects.Add(1) > maxSelects {
		return nil, errors.New("too many selects")
	}
	return b.Backend.Select(ctx, s)
}

func TestInsertGoesOnIfAnotherArchiveMadeRoom(t *testing.T) {
	b := &emptiedBackend{Backend: archive.NewMemory()}
	a := start(t, b, archive.Options{Retention: archive.Retention{Bytes: maxBytes}, Logger: quietLogger()})
	for n := range 50 {
		mustStore(t, a.Archive, envelope(t, n))
		if err := a.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if b.selects.Load() > maxSelects {
		t.Error("an insert keeps looking for messages to delete")
	}
}
