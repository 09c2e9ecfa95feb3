package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/archive/sqlite"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/relay"
)

func TestArchives(t *testing.T) {
	for _, name := range []string{"memory", "sqlite::memory:", "sqlite:" + filepath.Join(t.TempDir(), "a ?#%.db")} {
		for path := relay.PathBaseline; path <= relay.PathZerocopy; path++ {
			t.Run(name+" "+path.String(), func(t *testing.T) { testArchive(t, name, path) })
		}
	}
}

// testArchive publishes from A to B, and checks that B's hooks and the named archive saw each message once.
func testArchive(t *testing.T, name string, path relay.Path) {
	const n = 20
	var validated, received atomic.Int64
	first, second := make(keyChan, n), make(keyChan, n)
	a, b := options(shard0), options(shard0)
	a.Relay.Path, b.Relay.Path = path, path
	b.Archive, b.Sync = name, true
	b.Relay.Stages = []relay.Stage{first.stage, second.stage}
	b.Relay.Validators = []relay.Validator{func(context.Context, *message.Envelope) error {
		validated.Add(1)
		return nil
	}}
	b.Relay.Observers = []relay.Observer{func(o relay.Observation) {
		if o.Event == relay.Received {
			received.Add(1)
		}
	}}
	nodeA, nodeB := run(t, a), run(t, b)
	connect(t, nodeA, nodeB, shard0)
	// A file or PostgreSQL database keeps the messages of earlier paths, so each path publishes different ones.
	want := publish(t, nodeA, shard0, int(path)*n, (int(path)+1)*n)
	for _, stage := range []keyChan{first, second} {
		if diff := cmp.Diff(want, stage.take(t, n)); diff != "" {
			t.Errorf("stage (-want +got):\n%s", diff)
		}
	}
	if validated.Load() != n || received.Load() != n {
		t.Errorf("%d validated, %d received, want %d", validated.Load(), received.Load(), n)
	}
	stored := collectKeys(t, nodeB.Archive().Keys(p2ptest.Deadline(t)))
	if diff := cmp.Diff(want, stored[len(stored)-n:]); diff != "" {
		t.Errorf("archive (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(stored, slices.Collect(nodeB.SyncSet().Keys())); diff != "" {
		t.Errorf("sync set (-archive +set):\n%s", diff)
	}
	if nodeA.Archive() != nil || nodeA.SyncSet() != nil {
		t.Error("A was asked to keep nothing and keeps something")
	}
}

// The same bytes on two topics are two messages. ChainSafe/lodestar#9070 treated them as one.
func TestSameBytesOnTwoTopics(t *testing.T) {
	seen := make(keyChan, 4)
	a, b := options(shard0, shard1), options(shard0, shard1)
	b.Archive, b.Sync = "sqlite::memory:", true
	b.Relay.Stages = []relay.Stage{seen.stage}
	nodeA, nodeB := run(t, a), run(t, b)
	connect(t, nodeA, nodeB, shard0, shard1)
	want := append(publish(t, nodeA, shard0, 0, 1), publish(t, nodeA, shard1, 0, 1)...)
	slices.SortFunc(want, message.Key.Compare)
	if want[0].Hash == want[1].Hash {
		t.Error("one hash for two topics")
	}
	if diff := cmp.Diff(want, seen.take(t, 2)); diff != "" {
		t.Errorf("delivered (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(want, collectKeys(t, nodeB.Archive().Keys(p2ptest.Deadline(t)))); diff != "" {
		t.Errorf("archive (-want +got):\n%s", diff)
	}
}

func TestEphemeral(t *testing.T) {
	seen := make(keyChan, 2)
	a, b := options(shard0), options(shard0)
	b.Archive, b.Sync = "sqlite::memory:", true
	b.Relay.Stages = []relay.Stage{seen.stage}
	nodeA, nodeB := run(t, a), run(t, b)
	connect(t, nodeA, nodeB, shard0)
	ephemeral := numbered(0)
	ephemeral.Ephemeral = new(true)
	if _, err := nodeA.Relay().Publish(p2ptest.Deadline(t), shard0, ephemeral); err != nil {
		t.Fatal(err)
	}
	kept := publish(t, nodeA, shard0, 1, 2)
	if got := seen.take(t, 2); got[1] != kept[0] {
		t.Errorf("delivered %v, want the ephemeral message and %v", got, kept)
	}
	if diff := cmp.Diff(kept, collectKeys(t, nodeB.Archive().Keys(p2ptest.Deadline(t)))); diff != "" {
		t.Errorf("archive (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(kept, slices.Collect(nodeB.SyncSet().Keys())); diff != "" {
		t.Errorf("sync set (-want +got):\n%s", diff)
	}
	if s := nodeB.Archive().Stats(); s.Ephemeral != 1 || s.Stored != 1 {
		t.Errorf("archive counted %+v, want 1 ephemeral and 1 stored", s)
	}
}

// Messages that were accepted before Close are in the file, and in the sync set of the node that opens it next.
func TestStopCommits(t *testing.T) {
	const n = 200
	file := filepath.Join(t.TempDir(), "archive.db")
	o := options(shard0)
	o.Archive, o.Relay.AllowNoPeers = "sqlite:"+file, true
	first := run(t, o)
	want := publish(t, first, shard0, 0, n)
	first.stop(t)
	if s := first.Relay().Stats()[0]; s.Published != n || s.Delivered != n {
		t.Errorf("published %d, delivered %d, want %d", s.Published, s.Delivered, n)
	}
	backend, err := sqlite.Open(p2ptest.Deadline(t), file)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, collectKeys(t, archive.Keys(p2ptest.Deadline(t), backend))); diff != "" {
		t.Errorf("file after the stop (-want +got):\n%s", diff)
	}
	if err := backend.Close(); err != nil {
		t.Fatal(err)
	}
	o.Sync = true
	second := run(t, o)
	if diff := cmp.Diff(want, slices.Collect(second.SyncSet().Keys())); diff != "" {
		t.Errorf("sync set after a restart (-want +got):\n%s", diff)
	}
	publish(t, second, shard0, 0, 1)
	second.stop(t)
	if s := second.Relay().Stats()[0]; s.Known != 1 || s.Delivered != 0 {
		t.Errorf("a message of the file: known %d, delivered %d, want 1 and 0", s.Known, s.Delivered)
	}
}

// A node refuses a file that another node has open, because it would mistake that node's messages for its own. It also
// refuses a file written with another message hash, because each message would be stored twice.
func TestLockedOrIncompatibleArchiveIsRefused(t *testing.T) {
	o := options(shard0)
	o.Archive, o.Relay.AllowNoPeers = "sqlite:"+filepath.Join(t.TempDir(), "archive.db"), true
	requireRefused := func(o Options, want string) {
		t.Helper()
		n, err := New(o)
		if err != nil {
			t.Fatal(err)
		}
		if err := n.Run(p2ptest.Deadline(t)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("run: %v, want %q", err, want)
		}
	}
	first := run(t, o)
	publish(t, first, shard0, 0, 1)
	requireRefused(o, fmt.Sprintf("in use by process %d", os.Getpid()))
	first.stop(t)
	other := o
	other.Relay.Hash = message.WakuSHA256
	requireRefused(other, "written with the message hash blake3, not waku-sha256")
	run(t, o)
}

// Messages that disappear from the archive, as with a failing disk, are removed from the sync set.
func TestLostMessagesLeaveTheSyncSet(t *testing.T) {
	file := filepath.Join(t.TempDir(), "archive.db")
	o := options(shard0)
	o.Archive = "sqlite:" + file
	o.Sync = true
	o.Relay.AllowNoPeers = true
	arrived := make(keyChan, 5)
	o.Relay.Stages = []relay.Stage{arrived.stage}
	n := run(t, o)
	want := publish(t, n, shard0, 0, 5)
	arrived.take(t, 5) // the sync set gets each message before the stage does
	other, err := sqlite.Open(p2ptest.Deadline(t), file)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(other.Delete(p2ptest.Deadline(t), want[1:3]), other.Close()); err != nil {
		t.Fatal(err)
	}
	n.dropLostKeys()
	if diff := cmp.Diff(slices.Delete(want, 1, 3), slices.Collect(n.SyncSet().Keys())); diff != "" {
		t.Errorf("sync set (-want +got):\n%s", diff)
	}
}

// Messages that the retention deletes are also removed from the sync set.
func TestRetention(t *testing.T) {
	o := options(shard0)
	o.Archive = "sqlite::memory:"
	o.Sync = true
	o.Relay.AllowNoPeers = true
	o.Retention.Count = 3
	arrived := make(keyChan, 10)
	o.Relay.Stages = []relay.Stage{arrived.stage}
	n := run(t, o)
	want := publish(t, n, shard0, 0, 10)[7:]
	arrived.take(t, 10)
	if err := n.Archive().Prune(p2ptest.Deadline(t)); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, collectKeys(t, n.Archive().Keys(p2ptest.Deadline(t)))); diff != "" {
		t.Errorf("archive (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(want, slices.Collect(n.SyncSet().Keys())); diff != "" {
		t.Errorf("sync set (-want +got):\n%s", diff)
	}
}

// Messages from far in the past or the future are published, but neither stored nor delivered.
func TestArchiveWindow(t *testing.T) {
	o := options(shard0)
	o.Archive = "memory"
	o.Relay.AllowNoPeers = true
	o.ArchiveWindow = time.Hour
	n := run(t, o)
	publish(t, n, shard0, 0, 2) // with timestamps in 1970
	send(t, n, aheadBy(2, 2*time.Hour))
	n.stop(t)
	if s := n.Relay().Stats()[0]; s.Published != 3 || s.Delivered != 0 || s.Causes[relay.DropStore] != 3 {
		t.Errorf("published %d, delivered %d, dropped %d, want 3, 0, 3", s.Published, s.Delivered, s.Causes[relay.DropStore])
	}
}
