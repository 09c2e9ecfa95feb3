package node

import (
	"context"
	"testing"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/waku/lightpush"
	"github.com/msgpath/msgpath/waku/store"
)

func TestNoPeerSeesAWakuNodeWithoutItsServices(t *testing.T) {
	t.Parallel()
	client := run(t, Options{Waku: &WakuOptions{NoRelay: true}})
	ctx := network.WithForceDirectDial(p2ptest.Deadline(t), "no backoff")
	var (
		n       *Node
		address peer.AddrInfo
	)
	o := wakuNodeOptions()
	o.Backend = func(context.Context) (archive.Backend, error) {
		address = peer.AddrInfo{ID: n.ID(), Addrs: n.Host().Network().ListenAddresses()}
		if err := client.Connect(ctx, address); err == nil {
			t.Error("a peer has connected while the node was opening its archive")
		}
		return archive.NewMemory(), nil
	}
	n, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	runNode(t, n)
	if err := client.Connect(ctx, address); err != nil {
		t.Fatal(err)
	}
	want := []protocol.ID{store.Protocol, lightpush.Protocol, lightpush.LegacyProtocol}
	if got, _ := client.Host().Peerstore().SupportsProtocols(n.ID(), want...); len(got) != len(want) {
		t.Errorf("the client knows of %q, want %q", got, want)
	}
}
