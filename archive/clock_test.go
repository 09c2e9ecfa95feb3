package archive_test

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/archivetest"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message"
)

// A wrong clock alone must not expire any message. A message stored with the wrong time may expire others, but the age
// cutoff must advance by at most an hour per minute.
func TestWrongClock(t *testing.T) {
	const day, hours = 24 * time.Hour, 30 * 24
	for name, c := range map[string]struct {
		skew, duration time.Duration
		stores         bool // whether to store a message with the wrong time
		maxLost        int64
	}{
		"a minute behind":            {-time.Minute, time.Hour, false, 0},
		"a year behind":              {-365 * day, day, false, 0},
		"a year behind, and stores":  {-365 * day, day, true, 0},
		"31 days behind, and stores": {-31 * day, day, true, 0},
		"31 days ahead":              {31 * day, day, false, 0},
		"a year ahead":               {365 * day, day, false, 0},
		"31 days ahead, and stores":  {31 * day, 10 * time.Minute, true, 11},
		"a year ahead, and stores":   {365 * day, 10 * time.Minute, true, 11},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := archive.NewMemory()
				var rows []archive.Row
				for i := range hours { // one message per hour; the oldest is just within Retention.Age
					at := time.Now().Add(2*day - time.Duration(i)*time.Hour)
					rows = append(rows, archivetest.Numbered(uint64(i), at.UnixNano(), 8))
				}
				if _, err := b.Insert(t.Context(), rows); err != nil {
					t.Fatal(err)
				}
				before, after := message.Key{Timestamp: rows[hours-1].Key.Timestamp - 1}, message.Key{Timestamp: rows[0].Key.Timestamp + 1}
				time.Sleep(2 * day)
				var skew atomic.Int64
				start(t, b, archive.Options{
					Retention: archive.Retention{Age: 30 * day},
					Now:       func() time.Time { return time.Now().Add(time.Duration(skew.Load())) },
				})
				time.Sleep(90 * time.Second)
				skew.Store(int64(c.skew))
				if c.stores {
					skewed := archivetest.Numbered(hours, time.Now().Add(c.skew).UnixNano(), 8)
					if _, err := b.Insert(t.Context(), []archive.Row{skewed}); err != nil {
						t.Fatal(err)
					}
				}
				time.Sleep(c.duration)
				skew.Store(0)
				time.Sleep(2 * time.Minute)
				left, err := b.Select(t.Context(), archive.Selection{After: &before, Before: &after, Limit: hours})
				if lost := int64(hours - len(left)); err != nil || lost > c.maxLost {
					t.Errorf("%d of %d messages are lost, error %v, want at most %d", lost, hours, err, c.maxLost)
				}
			})
		})
	}
}

// After a downtime longer than Retention.Age, the age cutoff catches up by only an hour per minute.
func TestRetentionAfterDowntime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := archive.NewMemory()
		var rows []archive.Row
		for i := range 24 {
			rows = append(rows, archivetest.Numbered(uint64(i), time.Now().Add(time.Duration(i)*time.Hour).UnixNano(), 8))
		}
		time.Sleep(100 * 24 * time.Hour)
		rows = append(rows, archivetest.Numbered(24, time.Now().UnixNano(), 8))
		if _, err := b.Insert(t.Context(), rows); err != nil {
			t.Fatal(err)
		}
		start(t, b, archive.Options{Retention: archive.Retention{Age: 24 * time.Hour}})
		time.Sleep(30 * time.Second) // check halfway between two calls of Prune
		for minute := range 30 {
			if size, err := b.Size(t.Context()); err != nil || size.Messages != int64(max(25-minute, 1)) {
				t.Errorf("minute %d: %d messages are left, error %v", minute, size.Messages, err)
			}
			time.Sleep(time.Minute)
		}
	})
}

// Messages from the far future would never become the oldest, so an archive over its limit deletes them first.
func TestMessagesFromTheFuture(t *testing.T) {
	now := time.Unix(1_700_000_000, 0)
	const year = 365 * 24 * time.Hour
	stamps := []time.Duration{-2 * time.Hour, -time.Hour, 0, time.Hour, year, 2 * year, 3 * year}
	for name, c := range map[string]struct {
		retention archive.Retention
		clock     time.Duration
		kept      []time.Duration
	}{
		"room for all":       {archive.Retention{Count: 7}, 0, stamps},
		"room for some":      {archive.Retention{Count: 5}, 0, []time.Duration{-2 * time.Hour, -time.Hour, 0, time.Hour, 3 * year}},
		"room for none":      {archive.Retention{Count: 3}, 0, stamps[1:4]},
		"the clock is wrong": {archive.Retention{Count: 5}, -year, stamps[2:]},
	} {
		t.Run(name, func(t *testing.T) {
			b := archive.NewMemory()
			var want, got []int64
			for i, d := range stamps {
				if _, err := b.Insert(t.Context(), []archive.Row{archivetest.Numbered(uint64(i), now.Add(d).UnixNano(), 8)}); err != nil {
					t.Fatal(err)
				}
			}
			a := newArchive(t, b, archive.Options{Retention: c.retention, Now: func() time.Time { return now.Add(c.clock) }})
			defer closeArchive(t, a)
			if err := a.Prune(t.Context()); err != nil {
				t.Fatal(err)
			}
			for _, d := range c.kept {
				want = append(want, now.Add(d).UnixNano())
			}
			for k, err := range a.Keys(t.Context()) {
				if err != nil {
					t.Fatal(err)
				}
				got = append(got, k.Timestamp)
			}
			if !slices.Equal(got, want) {
				t.Errorf("kept %v, want %v", got, want)
			}
		})
	}
}

// If Prune deletes only some of the messages that share a timestamp, Restore refuses exactly the deleted ones.
func TestRestoreComparesWholeKeys(t *testing.T) {
	b := archive.NewMemory()
	var a *archive.Archive
	a = newArchive(t, b, archive.Options{Retention: archive.Retention{Count: 5, Batch: 2}, Pruned: func(keys []message.Key) {
		if last := keys[len(keys)-1]; a.Oldest().Compare(last) <= 0 {
			t.Errorf("%v may come back as soon as it is deleted", last)
		}
	}})
	defer closeArchive(t, a)
	var rows []archive.Row
	for i := range 10 {
		rows = append(rows, archivetest.Numbered(uint64(i), 7, 8))
	}
	if _, err := b.Insert(t.Context(), rows); err != nil {
		t.Fatal(err)
	}
	if err := a.Prune(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, r := range rows {
		kept, err := a.Has(t.Context(), r.Key.Hash)
		if err != nil {
			t.Fatal(err)
		}
		env := received(t, counters.Set{}, message.Aliasing, r.Message)
		checkAccepted(t, r.Key.Hash.String(), a.Restore(t.Context(), env), kept)
	}
}

// Ready fails once a message has waited over 10 s, whether Insert or Options.Stored is blocking.
func TestReadyFailsWhileInsertOrStoredBlocks(t *testing.T) {
	for name, hangs := range map[string]struct{ insert, stored bool }{"insert": {insert: true}, "consumer": {stored: true}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				release := make(chan struct{})
				b := insertStub{Memory: archive.NewMemory()}
				b.insert = func(ctx context.Context, rows []archive.Row) ([]bool, error) {
					if hangs.insert {
						<-release
					}
					return b.Memory.Insert(ctx, rows)
				}
				a := start(t, b, archive.Options{Batch: 2, Stored: func(*message.Envelope, error) {
					if hangs.stored {
						<-release
					}
				}})
				for n := range 5 {
					mustStore(t, a.Archive, envelope(t, n))
				}
				time.Sleep(9 * time.Second)
				if err := a.Ready(); err != nil {
					t.Errorf("after 9 s: %v", err)
				}
				time.Sleep(2 * time.Second)
				if err := a.Ready(); err == nil || !strings.Contains(err.Error(), "waiting to be stored for 11s") {
					t.Errorf("after 11 s: got error %v, want it to say how long a message waits", err)
				}
				release <- struct{}{} // unblock one call; the remaining messages keep waiting
				synctest.Wait()
				time.Sleep(11 * time.Second)
				if a.Ready() == nil {
					t.Error("ready, though messages wait")
				}
				close(release)
				synctest.Wait()
				if err := a.Ready(); err != nil {
					t.Errorf("when all are stored: %v", err)
				}
			})
		})
	}
}

// Ready also fails if inserts make progress, but a message waits over 10 s in the queue.
func TestReadyFailsWithALongQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := insertStub{Memory: archive.NewMemory()}
		b.insert = func(ctx context.Context, rows []archive.Row) ([]bool, error) {
			time.Sleep(4 * time.Second)
			return b.Memory.Insert(ctx, rows)
		}
		a := start(t, b, archive.Options{Batch: 1})
		for n := range 5 {
			mustStore(t, a.Archive, envelope(t, n))
		}
		time.Sleep(15 * time.Second)
		if a.Ready() == nil {
			t.Error("ready, though a message has waited for 15 s")
		}
		time.Sleep(6 * time.Second)
		if err := a.Ready(); err != nil {
			t.Errorf("when all are stored: %v", err)
		}
	})
}
