package node

import (
	"log/slog"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
)

// A node comes back with its key and an empty archive, while its old connection looks alive. Its
// peer closes that connection, and its comparisons reach the node.
func TestStaleConnectionIsClosed(t *testing.T) {
	t.Parallel()
	key, _, err := crypto.GenerateEd25519Key(nil)
	if err != nil {
		t.Fatal(err)
	}
	log, o := make(p2ptest.Log, 100), options(shard0)
	o.Archive, o.Sync, o.Logger, o.Relay.AllowNoPeers = "memory", true, slog.New(log), true
	stays := run(t, o)
	o.Identity, o.Logger = key, nil
	vanishes, old := run(t, o), p2ptest.NewCable(t, stays.AddrInfo().Addrs[0])
	if err := vanishes.Connect(t.Context(), peer.AddrInfo{ID: stays.ID(), Addrs: []multiaddr.Multiaddr{old.Addr}}); err != nil {
		t.Fatal(err)
	}
	join(t, vanishes, stays, shard0)
	dead := stays.host.Network().ConnsToPeer(vanishes.ID())[0]
	old.Silence()
	_ = vanishes.host.Network().ClosePeer(stays.ID())
	vanishes.stop(t)

	back := run(t, o)
	join(t, back, stays, shard0)
	log.Await(t, "stale connection closed")
	if conns := stays.host.Network().ConnsToPeer(back.ID()); len(conns) != 1 || conns[0] == dead || !answers(t.Context(), conns[0], time.Minute) {
		t.Errorf("connections %v, want the new one, which answers", conns)
	}
	if _, err := stays.Syncer().Sync(p2ptest.Deadline(t), back.ID()); err != nil {
		t.Errorf("comparison with the node that is back: %v", err)
	}
}
