package node

import (
	"database/sql"
	"errors"
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/relay"
)

// A query, Get or a peer's sync finds a damaged message, and treats it as absent. The node fetches it again from
// another peer, and the application does not get it twice.
func TestDamagedMessageIsFetchedAgain(t *testing.T) {
	const messages = 20
	for name, find := range map[string]func(t *testing.T, n *running, h message.Hash) error{
		"page": func(t *testing.T, n *running, _ message.Hash) error {
			p, err := n.Archive().Query(p2ptest.Deadline(t), archive.Query{Data: true, Limit: messages - 1})
			if len(p.Rows) != messages-1 {
				t.Errorf("a page of %d messages, want %d", len(p.Rows), messages-1)
			}
			return err
		},
		"hash": func(t *testing.T, n *running, h message.Hash) error {
			_, err := n.Archive().Get(p2ptest.Deadline(t), h)
			if !errors.Is(err, archive.ErrNotFound) {
				t.Errorf("got the damaged message: %v", err)
			}
			return nil
		},
		"peer": func(t *testing.T, n *running, _ message.Hash) error {
			c := run(t, withSync("memory"))
			if err := c.Connect(p2ptest.Deadline(t), n.AddrInfo()); err != nil {
				return err
			}
			r, err := c.Syncer().Sync(p2ptest.Deadline(t), n.ID()) // must not fail, or c might shun n
			if r.Received != messages-1 || r.Absent != 1 {
				t.Errorf("the peer got %+v, want %d messages and one absent", r, messages-1)
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			// 1. Two nodes have all messages.
			file, log := filepath.Join(t.TempDir(), "archive.db"), make(p2ptest.Log, 10_000)
			seen, peerSeen := make(keyChan, 10*messages), make(keyChan, 10*messages)
			committed := make(chan error, 10*messages)
			o, peer := withSync("sqlite:"+file), withSync("memory")
			o.Logger = slog.New(log)
			o.Relay.Stages = []relay.Stage{seen.stage}
			peer.Relay.Stages = []relay.Stage{peerSeen.stage}
			o.SyncOptions.Range = time.Nanosecond // so only the damage makes the node compare old messages again
			o.Committed = func(_ int, _ time.Duration, err error) { committed <- err }
			a, b := run(t, o), run(t, peer)
			connect(t, a, b, shard0)
			keys := publish(t, b, shard0, 0, messages)
			seen.take(t, messages)
			peerSeen.take(t, messages)
			if r, err := a.Syncer().Sync(p2ptest.Deadline(t), b.ID()); err != nil || r.Need+r.Have > 0 || r.More {
				t.Fatalf("the archives differ: %+v, %v", r, err)
			}
			for len(committed) > 0 {
				<-committed
			}

			// 2. The disk damages one message.
			db, err := sql.Open("sqlite", "file:"+file+"?_pragma=busy_timeout(10000)")
			if err != nil {
				t.Fatal(err)
			}
			_, err = db.ExecContext(t.Context(), "UPDATE messages SET payload = 'massage 7' WHERE timestamp = ?", keys[7].Timestamp)
			if err := errors.Join(err, db.Close()); err != nil {
				t.Fatal(err)
			}

			// 3. Somebody reads it.
			if err := find(t, a, keys[7].Hash); err != nil {
				t.Fatal(err)
			}
			log.Await(t, "archive deleted a message that the disk has damaged")

			// 4. The next session fetches it.
			for received := 0; received == 0; { // the key leaves the sync set only after the log line
				r, err := a.Syncer().Sync(p2ptest.Deadline(t), b.ID())
				if err != nil {
					t.Fatal(err)
				}
				received = r.Received
			}
			if err := <-committed; err != nil {
				t.Fatal(err)
			}
			a.stop(t)
			if n := a.SyncSet().Len(); n != messages {
				t.Errorf("the sync set has %d messages, want %d", n, messages)
			}
			if s := a.Archive().Stats(); s.Damaged != 1 {
				t.Errorf("%d damaged messages are counted, want 1", s.Damaged)
			}
			if s := a.Relay().Stats()[0]; s.Delivered != messages || s.Known != 1 || len(seen) > 0 {
				t.Errorf("%d delivered, %d known, %d more reached the application, want %d, 1 and 0", s.Delivered, s.Known, len(seen), messages)
			}
		})
	}
}
