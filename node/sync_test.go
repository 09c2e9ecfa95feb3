package node

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"google.golang.org/protobuf/proto"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/relay"
	"github.com/msgpath/msgpath/storesync/p2p"
)

// withSync returns the options of a node with the named archive, whose sync range reaches back to 1970. The
// node begins a session only when the test calls Syncer.Sync.
func withSync(archive string) Options {
	o := options(shard0)
	o.Archive, o.Sync = archive, true
	o.SyncOptions = p2p.Options{Range: 100 * 365 * 24 * time.Hour, Settle: time.Nanosecond, Peers: noPeers}
	return o
}

// noPeers, as SyncOptions.Peers, keeps a node from beginning sync sessions by itself.
func noPeers() []peer.ID { return nil }

// One of three nodes is down while messages are published, and then restarts and syncs. Afterwards all archives and
// sync sets are equal, every hash matches its message, and the fetched messages have reached the application.
func TestSyncAfterAbsence(t *testing.T) {
	for path := relay.PathBaseline; path <= relay.PathZerocopy; path++ {
		for _, hash := range []message.Algorithm{message.Blake3, message.WakuSHA256} {
			t.Run(fmt.Sprint(path, " ", hash), func(t *testing.T) {
				p2ptest.Simulate(t, func(t *testing.T) { syncAfterAbsence(t, path, hash) })
			})
		}
	}
}

func syncAfterAbsence(t *testing.T, path relay.Path, hash message.Algorithm) {
	const before, missed = 5, 60
	seen := make(keyChan, 2*missed)
	file := filepath.Join(t.TempDir(), "archive.db")
	set := func(o Options, stages ...relay.Stage) Options {
		o.Relay.Path = path
		o.Relay.Hash = hash
		o.Relay.Stages = stages
		return o
	}
	echo, other := make(keyChan, 2*missed), make(keyChan, 2*missed)
	a := run(t, set(withSync("memory"), echo.stage))
	b := run(t, set(withSync("sqlite::memory:"), other.stage))
	c := run(t, set(withSync("sqlite:"+file), seen.stage))
	connect(t, a, b, shard0)
	connect(t, a, c, shard0)
	if err := a.Relay().WaitMesh(p2ptest.Deadline(t), shard0, 2); err != nil {
		t.Fatal(err)
	}
	publish(t, a, shard0, 0, before)
	seen.take(t, before)
	c.stop(t)
	publish(t, a, shard0, before, before+missed)
	echo.take(t, before+missed)
	other.take(t, before+missed)

	counts := counters.New()
	o := set(withSync("sqlite:"+file), seen.stage)
	o.Relay.Counts = counts
	c = run(t, o)
	if err := c.Connect(p2ptest.Deadline(t), a.AddrInfo()); err != nil {
		t.Fatal(err)
	}
	r, err := c.Syncer().Sync(p2ptest.Deadline(t), a.ID())
	if err != nil {
		t.Fatal(err)
	}
	seen.take(t, missed)
	if r.Received != missed || r.Refused+r.Failed+r.Absent != 0 {
		t.Errorf("%+v, want %d received", r, missed)
	}
	for _, n := range []*running{a, b, c} {
		expectSame(t, n, a, hash)
	}
	expectRecovered(t, c, missed)
	if got := counters.Total(counters.Load(counts)); counters.Enabled && got.Decodes != missed {
		t.Errorf("%d decodes of %d messages", got.Decodes, missed)
	}
}

// Messages of a topic that is not joined are not compared. Once it is joined, all are fetched, however old they are.
func TestSyncFetchesTopicJoinedLater(t *testing.T) {
	const messages = 5
	oa, oc := withSync("memory"), withSync("memory")
	oa.Relay.Topics = append(oa.Relay.Topics, shard1)
	oa.Relay.AllowNoPeers = true
	oc.SyncOptions.Range = time.Second
	echo := make(keyChan, 2*messages)
	oa.Relay.Stages = []relay.Stage{echo.stage}
	seen := make(keyChan, 2*messages)
	oc.Relay.Stages = []relay.Stage{seen.stage}
	a, c := run(t, oa), run(t, oc)
	publish(t, a, shard0, 0, messages)
	publish(t, a, shard1, messages, 2*messages)
	echo.take(t, 2*messages)
	if err := c.Connect(p2ptest.Deadline(t), a.AddrInfo()); err != nil {
		t.Fatal(err)
	}
	for round, want := range []p2p.Report{{Received: messages}, {}, {Received: messages}, {}} {
		if round == 2 {
			if err := c.Join(shard1); err != nil {
				t.Fatal(err)
			}
		}
		r, err := c.Syncer().Sync(p2ptest.Deadline(t), a.ID())
		if err != nil || r.Received != want.Received || r.Refused != want.Refused || r.More {
			t.Errorf("round %d: %+v, %v, want %+v", round, r, err, want)
		}
		seen.take(t, want.Received-want.Refused)
	}
}

// Messages that the retention has deleted are not compared or fetched again from a peer that still has them. That also
// holds after a restart (nostr-protocol/nips#540), and whichever side begins the session.
func TestSyncDoesNotRefetchPrunedMessages(t *testing.T) {
	const messages, kept = 20, 5
	echo, seen := make(keyChan, messages), make(keyChan, messages)
	oa, oc := withSync("memory"), withSync("sqlite:"+filepath.Join(t.TempDir(), "archive.db"))
	oa.Relay.AllowNoPeers, oa.Relay.Stages = true, []relay.Stage{echo.stage}
	oc.Retention = archive.Retention{Count: kept, Interval: time.Hour}
	oc.Relay.Stages = []relay.Stage{seen.stage}
	a, c := run(t, oa), run(t, oc)
	publish(t, a, shard0, 0, messages)
	echo.take(t, messages)
	for round, want := range []p2p.Report{{Need: messages, Received: messages}, {}, {}} {
		if round == 2 {
			c.stop(t)
			c = run(t, oc)
			prune(t, c, kept) // as the node does when it starts
		}
		if err := c.Connect(p2ptest.Deadline(t), a.AddrInfo()); err != nil {
			t.Fatal(err)
		}
		r, err := c.Syncer().Sync(p2ptest.Deadline(t), a.ID())
		if err != nil || r.Need != want.Need || r.Received != want.Received || r.Refused != 0 {
			t.Errorf("round %d: %+v, %v, want %+v", round, r, err, want)
		}
		seen.take(t, want.Received)
		prune(t, c, kept)
	}
	if r, err := a.Syncer().Sync(p2ptest.Deadline(t), c.ID()); err != nil || r.Have+r.Need != 0 {
		t.Errorf("begun by the peer: %+v, %v, want nothing to do", r, err)
	}
}

// The retention deletes some of the messages that share one timestamp. Those are not fetched again, and the application
// gets each message once.
func TestSyncOfPrunedMessagesWithOneTimestamp(t *testing.T) {
	const messages, kept = 10, 5
	echo, seen := make(keyChan, messages), make(keyChan, 5*messages)
	oa, oc := withSync("memory"), withSync("memory")
	oa.Relay.AllowNoPeers, oa.Relay.Stages = true, []relay.Stage{echo.stage}
	oc.Retention = archive.Retention{Count: kept, Interval: time.Hour}
	oc.Relay.Stages = []relay.Stage{seen.stage}
	a, c := run(t, oa), run(t, oc)
	for i := range messages {
		m := numbered(i)
		m.Timestamp = proto.Int64(1000)
		if _, err := a.Relay().Publish(p2ptest.Deadline(t), shard0, m); err != nil {
			t.Fatal(err)
		}
	}
	echo.take(t, messages)
	if err := c.Connect(p2ptest.Deadline(t), a.AddrInfo()); err != nil {
		t.Fatal(err)
	}
	for round := range 5 {
		r, err := c.Syncer().Sync(p2ptest.Deadline(t), a.ID())
		if err != nil || round > 0 && r.Received > 0 {
			t.Errorf("round %d: %+v, %v, want nothing received after the first", round, r, err)
		}
		seen.take(t, r.Received-r.Refused)
		prune(t, c, kept)
	}
	expectRecovered(t, c, messages)
}

// prune makes a node's archive delete what its retention does not keep.
func prune(t *testing.T, n *running, kept int) {
	t.Helper()
	if err := n.Archive().Prune(p2ptest.Deadline(t)); err != nil {
		t.Fatal(err)
	}
	if got := n.SyncSet().Len(); got != kept {
		t.Errorf("%d kept, want %d", got, kept)
	}
}

// expectSame compares a node's archive and sync set with another's set, and each
// key with the hash of its message, recomputed.
func expectSame(t *testing.T, n, with *running, hash message.Algorithm) {
	t.Helper()
	want := slices.Collect(with.SyncSet().Keys())
	if got := slices.Collect(n.SyncSet().Keys()); !slices.Equal(got, want) || len(got) == 0 {
		t.Errorf("sync sets of %d and %d keys differ", len(got), len(want))
	}
	keys := collectKeys(t, n.Archive().Keys(p2ptest.Deadline(t)))
	if !slices.Equal(keys, want) {
		t.Errorf("archive of %d keys and sync set of %d differ", len(keys), len(want))
	}
	for _, k := range keys {
		row, err := n.Archive().Get(p2ptest.Deadline(t), k.Hash)
		if err != nil {
			t.Fatal(err)
		}
		if h := hash.Sum(row.Topic, row.Message); h != k.Hash || row.Message.GetTimestamp() != k.Timestamp {
			t.Errorf("message under %v hashes to %s", k, h)
		}
	}
}

// expectRecovered checks that the relay, the Syncer and the metrics all count the given number of fetched messages.
func expectRecovered(t *testing.T, n *running, messages uint64) {
	t.Helper()
	s := n.Relay().Stats()[0]
	if s.Recovered != messages || s.Delivered != messages || s.Known+s.Rejected()+s.Dropped() != 0 {
		t.Errorf("relay: %+v, want %d recovered and delivered", s, messages)
	}
	if s := n.Syncer().Stats(); s.Received != messages || s.Synced != messages || s.Pending != 0 {
		t.Errorf("store-sync: %+v, want %d received and synced", s, messages)
	}
	expect(t, n.Node, "/metrics", http.StatusOK, fmt.Sprintf("msgpath_recovered_total{topic=%q} %d\n", shard0, messages))
	expect(t, n.Node, "/metrics", http.StatusOK, fmt.Sprintf("msgpath_storesync_transfers_total{outcome=\"synced\"} %d\n", messages))
}
