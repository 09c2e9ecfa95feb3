package node

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/filter"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/node/internal/metadata"
	"github.com/msgpath/msgpath/waku/lightpush"
	"github.com/msgpath/msgpath/waku/store"
)

// wakuParts are the components that only a node in a Waku network has. Each pointer is nil if its component is off.
type wakuParts struct {
	metadata     *metadata.Service
	filterClient *filter.Client
	store        *store.Server
	lightPush    *lightpush.Server
	archiver     *wakuArchiver
	lastENR      signedENR
}

// Waku returns Options.Waku with its defaults filled in, nil if the node is in no Waku network. The result's Shards
// are the ones that the node joins at its start, in ascending order. Waku may be called before Run.
func (n *Node) Waku() *WakuOptions {
	if n.options.Waku == nil {
		return nil
	}
	w := *n.options.Waku
	w.Shards = slices.Clone(w.Shards)
	return &w
}

// FilterClient returns the client with which this node subscribes to other nodes' filter servers, or nil if the node is
// in no Waku network. The messages that those servers push go to WakuOptions.Pushed.
func (n *Node) FilterClient() *filter.Client { return n.waku.filterClient }

// PeerShards returns the shards that a connected peer has announced, in ascending order. A light client
// announces none, and neither does a peer without Waku's metadata protocol.
func (n *Node) PeerShards(p peer.ID) []uint16 {
	if n.waku.metadata == nil {
		return nil
	}
	shards, _ := n.waku.metadata.Shards(p)
	return shards
}

// isLightClient reports whether the node runs without a relay.
func (n *Node) isLightClient() bool { return n.options.Waku != nil && n.options.Waku.NoRelay }

// relayedShards returns the shards that the node currently relays. Until the relay is ready it returns the
// configured shards, because the metadata service starts before the relay has joined them.
func (n *Node) relayedShards() []uint16 {
	if n.relay == nil || !isClosed(n.relay.Ready()) {
		return n.options.Waku.Shards
	}
	return n.options.Waku.shardsOf(n.relay.Topics())
}

// openWakuCommonParts makes the components that every node in a Waku network has, with or without a relay. It returns
// them as parts, which Run starts and stops.
func (n *Node) openWakuCommonParts() (parts []part, err error) {
	w := n.options.Waku
	n.waku.metadata, err = metadata.New(n.host, metadata.Options{
		Cluster: w.Cluster, Shards: n.relayedShards, Logger: n.logger,
	})
	if err != nil {
		return nil, err
	}
	o := filter.ClientOptions{Counts: n.options.Relay.Counts, Format: n.Format(), Handle: w.Pushed}
	if o.Handle == nil {
		o.Handle = func(peer.ID, *message.Envelope) {}
	}
	if n.waku.filterClient, err = filter.NewClient(n.host, o); err != nil {
		return nil, err
	}
	return []part{
		{name: "metadata", run: n.waku.metadata.Run, ready: n.waku.metadata.Ready()},
		{name: "filter client", run: n.waku.filterClient.Run, ready: n.waku.filterClient.Ready()},
	}, nil
}

// openWakuServers makes the servers that need the relay or the archive.
func (n *Node) openWakuServers() (parts []part, err error) {
	w := n.options.Waku
	if n.archive != nil && !w.NoStore {
		o := store.Options{Counts: n.options.Relay.Counts, RequestRate: w.RequestRate, RequestBurst: w.RequestBurst, Logger: n.logger}
		if n.waku.store, err = store.NewServer(n.host, n.archive, o); err != nil {
			return nil, err
		}
		parts = append(parts, part{name: "store", run: n.waku.store.Run, ready: n.waku.store.Ready()})
	}
	if !w.NoLightPush && !w.NoRelay {
		o := lightpush.Options{Cluster: w.Cluster, NetworkShards: w.NetworkShards, RequestRate: w.RequestRate, RequestBurst: w.RequestBurst}
		if n.waku.lightPush, err = lightpush.NewServer(n.host, n.relay, o); err != nil {
			return nil, err
		}
		parts = append(parts, part{name: "light push", run: n.afterRelay(n.waku.lightPush.Run), ready: n.waku.lightPush.Ready()})
	}
	return parts, nil
}
