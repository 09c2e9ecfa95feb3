package archivetest

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
)

// exerciseRetentionCount checks that Retention.Count 5 keeps exactly the 5 newest of 7 messages. Count corresponds to
// the capacity policy of nwaku, the Nim implementation of Waku (issue nwaku#1885). The test also checks that with Bytes
// below the size of one message, Prune deletes everything and ends.
func exerciseRetentionCount(t *testing.T, b archive.Backend) {
	rows := numberedRows(0, 7)
	keepFive := newArchive(t, b, archive.Options{Retention: archive.Retention{Count: 5}})
	for _, r := range rows {
		mustInsert(t, b, r)
		mustPrune(t, keepFive)
	}
	requireKeys(t, b, keysOf(rows[2:]))
	mustPrune(t, newArchive(t, b, archive.Options{Retention: archive.Retention{Bytes: 1}}))
	requireKeys(t, b, nil)
	mustPrune(t, newArchive(t, b, archive.Options{Retention: archive.Retention{Bytes: 1}}))
}

func mustPrune(t rapid.TB, a *archive.Archive) {
	if err := a.Prune(context.Background()); err != nil {
		t.Fatalf("prune: %v", err)
	}
}

// exerciseRetentionBytes stores ten times Retention.Bytes with a prune interval of an hour, so that the inserts
// themselves have to make room. After each insert the size may exceed Bytes by at most the sum of Bytes/64, one batch
// and one row. No message may be refused.
func exerciseRetentionBytes(t *testing.T, b archive.Backend) {
	const n, kept = 400, 40
	const batch = 4
	rowSize := archive.SizeOf(Topic, messageAt(0))
	limit := kept * rowSize
	var reported sync.WaitGroup
	reported.Add(n)
	a := newArchive(t, b, archive.Options{
		Batch:     batch,
		Retention: archive.Retention{Bytes: limit, Interval: time.Hour},
		Observe: func(int, time.Duration, error) {
			size, err := b.Size(t.Context())
			if maxBytes := limit + limit/64 + (batch+1)*rowSize; err != nil || size.Bytes > maxBytes {
				t.Errorf("%d bytes are stored, %v, want at most %d", size.Bytes, err, maxBytes)
			}
		},
		Stored: func(_ *message.Envelope, err error) {
			if err != nil {
				t.Errorf("stored: %v", err)
			}
			reported.Done()
		},
	})
	ctx, cancel := context.WithCancel(t.Context())
	runErr := make(chan error, 1)
	go func() { runErr <- a.Run(ctx) }()
	for i := range n {
		mustStore(t, a, int64(i))
	}
	reported.Wait()
	mustPrune(t, a)
	keys := mustKeys(t, b)
	if len(keys) != kept || keys[0].Timestamp != n-kept {
		t.Errorf("%d messages are left, want the last %d", len(keys), kept)
	}
	cancel()
	if err := <-runErr; err != nil {
		t.Errorf("run: %v", err)
	}
}

// exerciseRetentionModel prunes with random Retention settings, and compares the remaining rows with those that a
// model keeps. Options.Pruned must report exactly the deleted keys.
func exerciseRetentionModel(t *testing.T, b archive.Backend) {
	now := time.Unix(0, 12)
	rapid.Check(t, func(rt *rapid.T) {
		deleteAll(t, rt, b)
		var m model
		insertRandom(t, rt, b, &m, 25)
		r := archive.Retention{
			Age:   time.Duration(rapid.Int64Range(0, 14).Draw(rt, "age")),
			Count: rapid.Int64Range(0, 30).Draw(rt, "count"),
			Bytes: rapid.Int64Range(0, 5000).Draw(rt, "bytes"),
			Batch: rapid.IntRange(1, 9).Draw(rt, "batch"),
		}
		var pruned []message.Key
		a := newArchive(t, b, archive.Options{
			Retention: r, Now: func() time.Time { return now },
			Pruned: func(keys []message.Key) { pruned = append(pruned, keys...) },
		})
		mustPrune(rt, a)
		kept := slices.Clone(m)
		var newest int64 // highest timestamp that is not ahead of the clock
		for _, row := range m {
			if row.Key.Timestamp <= now.UnixNano() {
				newest = row.Key.Timestamp
			}
		}
		for len(kept) > 0 && (r.Age > 0 && kept[0].Key.Timestamp < newest-int64(r.Age) ||
			r.Count > 0 && int64(len(kept)) > r.Count || r.Bytes > 0 && kept.size().Bytes > r.Bytes) {
			kept = kept[1:]
		}
		if got := mustKeys(t, b); !slices.Equal(got, keysOf(kept)) {
			rt.Fatalf("%+v of %v: kept %v, want %v", r, keysOf(m), got, keysOf(kept))
		}
		if want := keysOf(m[:len(m)-len(kept)]); !slices.Equal(pruned, want) || a.Stats().Pruned != uint64(len(want)) {
			rt.Fatalf("told of %v, counted %d, want %v", pruned, a.Stats().Pruned, want)
		}
	})
}

// exerciseRetentionDuringInserts stores messages while the archive prunes. In the end the backend must have exactly
// the messages that were reported as stored and not as pruned. Rows older than Retention.Age must be gone (nwaku#2666).
func exerciseRetentionDuringInserts(t *testing.T, b archive.Backend) {
	const n = 300
	var mu sync.Mutex
	storedNotPruned := make(map[message.Key]bool)
	var clock int64
	var reported sync.WaitGroup
	reported.Add(n)
	a := newArchive(t, b, archive.Options{
		Retention: archive.Retention{Age: 100, Count: 150, Batch: 16, Interval: time.Millisecond},
		Now: func() time.Time {
			mu.Lock()
			defer mu.Unlock()
			return time.Unix(0, clock)
		},
		Stored: func(env *message.Envelope, err error) {
			defer reported.Done()
			k, _ := env.Key(counters.Site{})
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				t.Errorf("stored: %v", err)
			}
			storedNotPruned[k] = true
			clock = max(clock, k.Timestamp)
		},
		Pruned: func(keys []message.Key) {
			mu.Lock()
			defer mu.Unlock()
			for _, k := range keys {
				if !storedNotPruned[k] {
					t.Errorf("pruned %v before it was told as stored", k)
				}
				delete(storedNotPruned, k)
			}
		},
	})
	ctx, cancel := context.WithCancel(t.Context())
	runErr := make(chan error, 1)
	go func() { runErr <- a.Run(ctx) }()
	for i := range n {
		mustStore(t, a, int64(i))
	}
	reported.Wait()
	mustPrune(t, a)
	var want []message.Key
	mu.Lock()
	for k := range storedNotPruned {
		want = append(want, k)
	}
	mu.Unlock()
	requireKeys(t, b, want)
	if len(want) != 101 { // timestamps 199 to 299
		t.Errorf("%d messages are left, want 101", len(want))
	}
	for _, k := range want {
		if row := mustGet(t, b, k.Hash); message.Blake3.Sum(row.Topic, row.Message) != k.Hash || row.Key != k {
			t.Errorf("row %v is not that of %v", row.Key, k)
		}
	}
	cancel()
	if err := <-runErr; err != nil {
		t.Errorf("run: %v", err)
	}
}

func messageAt(timestamp int64) *pb.WakuMessage {
	return &pb.WakuMessage{Payload: make([]byte, 5000), ContentTopic: "/archivetest/1/stored/proto", Timestamp: new(timestamp)}
}

// mustStore stores messageAt(timestamp) as a node does: it passes the message to a.Store in an envelope.
func mustStore(t *testing.T, a *archive.Archive, timestamp int64) {
	t.Helper()
	env, err := message.Seal(counters.Set{}, message.Format{}, Topic, messageAt(timestamp), counters.Site{})
	if err == nil {
		err = a.Store(t.Context(), env)
	}
	if err != nil {
		t.Fatalf("store: %v", err)
	}
}
