package archivetest

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/message"
)

// exerciseCancelledInsert cancels contexts before and during inserts. Each insert must either store all
// of its rows, or return an error and store none.
func exerciseCancelledInsert(t *testing.T, b archive.Backend) {
	const size, rounds = 40, 30
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := b.Insert(cancelled, batchRows(0, size))
	requireErrorIs(t, "insert", err, context.Canceled)
	requireKeys(t, b, nil)

	var want []message.Key
	for round := 1; round <= rounds; round++ {
		rows := batchRows(round, size)
		ctx := &countdownContext{Context: t.Context(), callsLeft: round, done: make(chan struct{})}
		fresh, err := b.Insert(ctx, rows)
		if err != nil {
			requireErrorIs(t, "insert", err, context.Canceled)
			continue
		}
		if len(fresh) != size {
			t.Fatalf("got %d answers for %d rows", len(fresh), size)
		}
		want = append(want, keysOf(rows)...)
	}
	requireKeys(t, b, want)
	mustInsert(t, b, batchRows(rounds+1, size)...) // the backend still works
}

// batchRows returns size rows. Batches of the same size with different numbers have no row in common.
func batchRows(batchNumber, size int) (rows []archive.Row) {
	for i := range size {
		rows = append(rows, Numbered(uint64(batchNumber*size+i), int64(batchNumber), 2048))
	}
	return rows
}

// countdownContext is a context that is cancelled after callsLeft calls of Done and Err.
type countdownContext struct {
	context.Context
	mu        sync.Mutex
	callsLeft int
	done      chan struct{}
}

// countCall counts one call and reports whether c is cancelled.
func (c *countdownContext) countCall() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.callsLeft--
	if c.callsLeft == 0 {
		close(c.done)
	}
	return c.callsLeft <= 0
}

func (c *countdownContext) Done() <-chan struct{} {
	c.countCall()
	return c.done
}

func (c *countdownContext) Err() error {
	if c.countCall() {
		return context.Canceled
	}
	return nil
}

func exerciseCancelledReads(t *testing.T, b archive.Backend) {
	row := Numbered(1, 1, 8)
	mustInsert(t, b, row)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := archive.Get(ctx, b, row.Key.Hash)
	requireErrorIs(t, "get", err, context.Canceled)
	requireErrorIs(t, "keys", lastKeysError(ctx, b), context.Canceled)
	requireSameRow(t, mustGet(t, b, row.Key.Hash), row)
}

// exerciseConcurrent reads while inserts run. A row must be found as soon as its insert has returned, and a reader
// must see all rows of a batch or none.
func exerciseConcurrent(t *testing.T, b archive.Backend) {
	const batches, size = 40, 8
	const readers = 3
	committed := make(chan []archive.Row, batches*readers)
	var wg sync.WaitGroup
	for range readers {
		wg.Go(func() {
			for rows := range committed {
				readBack(t, b, rows)
			}
		})
	}
	wg.Go(func() { requireWholeBatches(t, b, size, batches) })
	for i := range batches {
		rows := batchRows(i, size)
		fresh, err := b.Insert(t.Context(), rows)
		if err != nil || len(fresh) != size {
			t.Errorf("insert beside readers: %v, %v", fresh, err)
			break
		}
		for range readers {
			committed <- rows
		}
	}
	close(committed)
	wg.Wait()
}

func readBack(t *testing.T, b archive.Backend, rows []archive.Row) {
	for _, row := range rows {
		got, err := archive.Get(t.Context(), b, row.Key.Hash)
		if err != nil {
			t.Errorf("get beside inserts: %v", err)
			return
		}
		if h := message.Blake3.Sum(got.Topic, got.Message); h != row.Key.Hash || got.Key != row.Key {
			t.Errorf("got row %v that hashes to %s, want %v", got.Key, h, row.Key)
		}
	}
}

// requireWholeBatches lists the keys repeatedly, and fails if a list has only part of a batch of size rows. The check
// is valid because all batches together are few enough for archive.Keys to read them with one Select.
func requireWholeBatches(t *testing.T, b archive.Backend, size, batches int) {
	for range batches {
		n := 0
		for _, err := range archive.Keys(t.Context(), b) {
			if err != nil {
				t.Errorf("keys beside inserts: %v", err)
				return
			}
			n++
		}
		if n%size != 0 {
			t.Errorf("saw %d keys, not a multiple of %d: part of a batch", n, size)
		}
	}
}

// exerciseCloseDuringUse closes b while other goroutines insert and read. Their calls must succeed
// or fail with ErrClosed.
func exerciseCloseDuringUse(t *testing.T, b archive.Backend) {
	row := Numbered(0, 0, 8)
	mustInsert(t, b, row)
	started := make(chan struct{}, 3)
	repeatUntilError := func(use func(i int) error) func() {
		return func() {
			var err error
			for i := 0; err == nil; i++ {
				err = use(i)
				if i == 0 {
					started <- struct{}{}
				}
			}
			if !errors.Is(err, archive.ErrClosed) {
				t.Errorf("beside close: got error %v, want %v", err, archive.ErrClosed)
			}
		}
	}
	var wg sync.WaitGroup
	wg.Go(repeatUntilError(func(i int) error {
		_, err := b.Insert(t.Context(), []archive.Row{Numbered(uint64(i+1), 0, 8)})
		return err
	}))
	wg.Go(repeatUntilError(func(int) error {
		_, err := archive.Get(t.Context(), b, row.Key.Hash)
		return err
	}))
	wg.Go(repeatUntilError(func(int) error { return lastKeysError(t.Context(), b) }))
	for range cap(started) {
		<-started
	}
	if err := b.Close(); err != nil {
		t.Errorf("close: %v", err)
	}
	wg.Wait()
}
