package archive_test

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

// Run calls Prune at the start and at each interval, even after a failure. Retention.Age is measured from the newest
// message that is not in the future, so the last three messages never expire.
func TestRetentionRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &failingDeleter{Memory: archive.NewMemory()}
		var rows []archive.Row
		now := func() time.Time { return time.Now().Add(time.Hour) }
		begin := now()
		for i := range 10 { // 0 to 9 minutes from now
			rows = append(rows, archivetest.Numbered(uint64(i), begin.Add(time.Duration(i)*time.Minute).UnixNano(), 8))
		}
		if _, err := b.Insert(t.Context(), rows); err != nil {
			t.Fatal(err)
		}
		a := start(t, b, archive.Options{
			Retention: archive.Retention{Age: 150 * time.Second, Interval: time.Minute}, Now: now,
			Logger: slog.New(slog.DiscardHandler),
		})
		time.Sleep(30 * time.Second) // check halfway between two calls of Prune
		if b.mayPruneCalls.Load() == 0 {
			t.Error("Run did not call Prune at the start")
		}
		for minute := range 14 {
			want := min(max(minute-2, 0), 7)
			if minute == 5 { // this minute's Prune failed
				want = 2
			}
			synctest.Wait()
			size, err := b.Size(t.Context())
			if err != nil || size.Messages != int64(10-want) {
				t.Errorf("minute %d: %d messages, error %v, want %d", minute, size.Messages, err, 10-want)
			}
			b.fail.Store(minute == 4)
			time.Sleep(time.Minute)
		}
		if s := a.Stats(); s.Pruned != 7 || s.PruneFailures != 1 || a.Ready() != nil {
			t.Errorf("pruned %d, %d failures, ready %v", s.Pruned, s.PruneFailures, a.Ready())
		}
	})
}

type failingDeleter struct {
	*archive.Memory
	fail  atomic.Bool
	panic atomic.Bool

	mayPruneCalls atomic.Int64 // nonzero once Prune has run
}

func (f *failingDeleter) MayPrune(context.Context) (time.Duration, error) {
	f.mayPruneCalls.Add(1)
	return 0, nil
}

func (f *failingDeleter) Delete(ctx context.Context, keys []message.Key) error {
	if f.panic.Load() {
		panic("deletion")
	}
	if f.fail.Load() {
		return errors.New("disk is read-only")
	}
	return f.Memory.Delete(ctx, keys)
}

func TestPruneReturnsTheBackendsError(t *testing.T) {
	b := &failingDeleter{Memory: archive.NewMemory()}
	a := newArchive(t, b, archive.Options{Retention: archive.Retention{Count: 1}, Logger: slog.New(slog.DiscardHandler)})
	defer closeArchive(t, a)
	if _, err := b.Insert(t.Context(), []archive.Row{archivetest.Numbered(1, 1, 8), archivetest.Numbered(2, 2, 8)}); err != nil {
		t.Fatal(err)
	}
	for want, c := range map[string]*atomic.Bool{"read-only": &b.fail, "panicked: deletion": &b.panic} {
		c.Store(true)
		if err := a.Prune(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got error %v, want it to say %q", err, want)
		}
		c.Store(false)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := a.Prune(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("got error %v", err)
	}
	if err := a.Prune(t.Context()); err != nil {
		t.Error(err)
	}
	if s := a.Stats(); s.Pruned != 1 {
		t.Errorf("pruned %d, want 1", s.Pruned)
	}
}

func TestValidateRefusesNegativeRetention(t *testing.T) {
	err := archive.Options{
		Window:    -1,
		Retention: archive.Retention{Age: -1, Count: -1, Bytes: math.MinInt64, Interval: -1, Batch: -1},
	}.Validate()
	for _, want := range []string{"Window", "Age", "Count", "Bytes", "Interval", "Batch"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v does not say %s", err, want)
		}
	}
}

// Two archives that prune one database at once must not delete more than one archive would. The second archive
// prunes between the first archive's reads.
func TestRetentionOfTwoArchives(t *testing.T) {
	for skip, calls := 0, 1; skip < calls; skip++ {
		calls = pruneInterleaved(t, skip)
	}
}

// pruneInterleaved prunes one archive. Its backend's hook prunes a second archive at every call but the first skip
// calls. The result is how often the hook ran.
func pruneInterleaved(t *testing.T, skip int) (calls int) {
	b := &hookBackend{Memory: archive.NewMemory()}
	var rows []archive.Row
	for i := range 15 {
		rows = append(rows, archivetest.Numbered(uint64(i), int64(i), 8))
	}
	if _, err := b.Insert(t.Context(), rows); err != nil {
		t.Fatal(err)
	}
	o := archive.Options{Retention: archive.Retention{Count: 10}, Logger: slog.New(slog.DiscardHandler)}
	first, second := newArchive(t, b, o), newArchive(t, b.Memory, o)
	b.hook = func() {
		calls++
		if calls <= skip {
			return
		}
		if err := second.Prune(t.Context()); err != nil {
			t.Error(err)
		}
	}
	if err := first.Prune(t.Context()); err != nil {
		t.Fatal(err)
	}
	size, err := b.Memory.Size(t.Context())
	if err != nil || size.Messages != 10 {
		t.Errorf("skip %d: %d messages are left, error %v, want 10", skip, size.Messages, err)
	}
	closeArchive(t, first)
	closeArchive(t, second)
	return calls
}

// hookBackend calls hook before and after each Size, and after each Select.
type hookBackend struct {
	*archive.Memory
	hook func()
}

func (b *hookBackend) Size(ctx context.Context) (archive.Size, error) {
	b.hook()
	defer b.hook()
	return b.Memory.Size(ctx)
}

func (b *hookBackend) Select(ctx context.Context, s archive.Selection) ([]archive.Row, error) {
	defer b.hook()
	return b.Memory.Select(ctx, s)
}

// An archive stays ready and keeps storing while it deletes a large backlog of old messages (nwaku#2278).
func TestReadyWhilePruningALargeBacklog(t *testing.T) {
	const old = 200_000
	b := archive.NewMemory()
	rows := make([]archive.Row, old)
	for i := range rows {
		key := message.Key{Timestamp: int64(i), Hash: message.Hash{byte(i), byte(i >> 8), byte(i >> 16)}}
		rows[i] = archive.Row{Key: key, Topic: archivetest.Topic, Message: &pb.WakuMessage{ContentTopic: "t", Timestamp: &key.Timestamp}}
	}
	rows = append(rows, archivetest.Numbered(1, time.Now().UnixNano(), 8)) // Age is measured from this message
	if _, err := b.Insert(t.Context(), rows); err != nil {
		t.Fatal(err)
	}
	stored := make(chan uint64, 1)
	var a *running
	a = start(t, b, archive.Options{
		Retention: archive.Retention{Age: time.Hour}, Logger: slog.New(slog.DiscardHandler),
		Stored: func(*message.Envelope, error) { stored <- a.Stats().Pruned },
	})
	if err := a.Store(t.Context(), seal(t, &pb.WakuMessage{Timestamp: stampAt(time.Now(), 0)})); err != nil {
		t.Fatal(err)
	}
	if pruned := <-stored; pruned >= old || a.Ready() != nil {
		t.Errorf("stored after %d deletions, ready: %v", pruned, a.Ready())
	}
	if err := a.Prune(t.Context()); err != nil {
		t.Fatal(err)
	}
	if size, err := b.Size(t.Context()); err != nil || size.Messages != 2 {
		t.Errorf("%d messages are left, error %v", size.Messages, err)
	}
}

// pruneGate simulates a backend that other nodes share.
type pruneGate struct {
	*archive.Memory
	wait atomic.Int64 // a time.Duration
	fail atomic.Bool
}

func (c *pruneGate) MayPrune(context.Context) (time.Duration, error) {
	if c.fail.Load() {
		return 0, errors.New("no claim")
	}
	return time.Duration(c.wait.Load()), nil
}

// While MayPrune fails or asks to wait, inserts continue, but neither Prune nor an insert deletes anything.
func TestRetentionWaitsForMayPrune(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &pruneGate{Memory: archive.NewMemory()}
		b.fail.Store(true)
		a := start(t, b, archive.Options{Retention: archive.Retention{Bytes: 1000}, Logger: slog.New(slog.DiscardHandler)})
		stored := int64(0)
		store := func() {
			t.Helper()
			for range 10 {
				stored++
				mustStore(t, a.Archive, envelope(t, int(stored)))
				synctest.Wait()
			}
			time.Sleep(2 * archive.DefaultPruneInterval)
			if size, err := b.Size(t.Context()); err != nil || size.Messages != stored || size.Bytes <= 1000 {
				t.Fatalf("%+v, %v, want %d messages", size, err, stored)
			}
		}
		store()
		b.wait.Store(int64(time.Second))
		b.fail.Store(false)
		store()
		b.wait.Store(0)
		time.Sleep(2 * time.Second)
		if size, err := b.Size(t.Context()); err != nil || size.Bytes > 1000 || a.Stats().PruneFailures == 0 {
			t.Errorf("%+v, %v, %+v, want 1000 bytes at most, and failures", size, err, a.Stats())
		}
	})
}

func TestAgeRetentionWithUnstampedMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := archive.NewMemory()
		a := start(t, b, archive.Options{Retention: archive.Retention{Age: 2 * time.Minute}})
		time.Sleep(time.Second)
		for i := range byte(40) {
			mustStore(t, a.Archive,
				seal(t, &pb.WakuMessage{ContentTopic: "unstamped", Payload: []byte{i}}),
				seal(t, &pb.WakuMessage{ContentTopic: "stamped", Timestamp: stampAt(time.Now(), 0)}))
			time.Sleep(time.Minute)
		}
		if size, err := b.Size(t.Context()); err != nil || size.Messages != 3 {
			t.Errorf("%d messages are left, want 3: %v", size.Messages, err)
		}
	})
}

// miscounted is a backend that overstates its size until it has recounted its rows, which takes a minute.
type miscounted struct {
	archive.Backend
	corrected atomic.Bool
}

func (m *miscounted) Recount(context.Context) error {
	time.Sleep(time.Minute)
	m.corrected.Store(true)
	return nil
}

func (m *miscounted) Size(ctx context.Context) (archive.Size, error) {
	size, err := m.Backend.Size(ctx)
	if !m.corrected.Load() {
		size.Bytes += 1 << 30
	}
	return size, err
}

func TestRecountDelaysOnlyDeletions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := start(t, &miscounted{Backend: archive.NewMemory()}, archive.Options{Retention: archive.Retention{Bytes: 3000}})
		for i := range 30 {
			mustStore(t, a.Archive, envelope(t, i))
			time.Sleep(100 * time.Millisecond)
		}
		if s := a.Stats(); s.Stored != 30 || s.Pruned != 0 || a.Ready() != nil {
			t.Errorf("during the recount: %+v, ready: %v", s, a.Ready())
		}
		time.Sleep(90 * time.Second)
		if s := a.Stats(); s.Pruned == 0 || s.Pruned == 30 {
			t.Errorf("after the recount, %d of 30 are deleted", s.Pruned)
		}
	})
}

type panickingRecounter struct{ archive.Backend }

func (panickingRecounter) Recount(context.Context) error { panic("in the recount") }

func TestPanicInRecountFailsPrune(t *testing.T) {
	o := archive.Options{Retention: archive.Retention{Count: 1}, Logger: slog.New(slog.DiscardHandler)}
	a := newArchive(t, panickingRecounter{archive.NewMemory()}, o)
	defer closeArchive(t, a)
	if err := a.Prune(t.Context()); err == nil || !strings.Contains(err.Error(), "in the recount") {
		t.Errorf("got the error %v, want the panic", err)
	}
}

// After a restart, a full archive's Restore must refuse older messages even while the backend is recounting its rows.
// Otherwise store sync, which starts meanwhile, would bring pruned messages back.
func TestFloorDoesNotWaitForRecount(t *testing.T) {
	for name, c := range map[string]struct {
		retention archive.Retention
		staysFull bool
	}{
		"full":                 {archive.Retention{Count: 10}, true},
		"full by a wrong size": {archive.Retention{Bytes: 100 << 20}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := &miscounted{Backend: archive.NewMemory()}
				var rows []archive.Row
				for i := 10; i < 20; i++ {
					rows = append(rows, archivetest.Numbered(uint64(i), int64(i), 8))
				}
				if _, err := b.Insert(t.Context(), rows); err != nil {
					t.Fatal(err)
				}
				a := start(t, b, archive.Options{Retention: c.retention, PruneAfter: make(chan struct{})}) // Prune never runs
				synctest.Wait()
				checkAccepted(t, "an older message during the recount", a.Restore(t.Context(), envelope(t, 1)), false)
				time.Sleep(2 * time.Minute)
				checkAccepted(t, "an older message after the recount", a.Restore(t.Context(), envelope(t, 1)), !c.staysFull)
			})
		})
	}
}
