package node

import (
	"context"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/node/internal/confirm"
	"github.com/msgpath/msgpath/relay"
)

// confirmPeers returns the peers that store for the consumers, each once. Validate has passed them.
func (o Options) confirmPeers() (ids []peer.ID) {
	named := o.ConfirmPeers
	if len(named) == 0 {
		named = o.Peers
	}
	for _, name := range named {
		if id, err := parsePeerID(name); err == nil && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// newConfirmServer returns the server that confirms the messages in the sync set to their senders.
func (n *Node) newConfirmServer() *confirm.Server {
	a := confirm.Archive{
		Topics: n.relay.Topics, TopicOf: n.set.Topic, Flush: n.archive.Flush, Ready: n.archive.Ready,
		Decode: func(topic string, data []byte) (*message.Envelope, message.Key, error) {
			env := message.Wrap(n.options.Relay.Counts, n.relay.Format(), topic, data)
			key, err := env.Key(siteInbox)
			return env, key, err
		},
		Receive: func(ctx context.Context, env *message.Envelope) error { return n.receive(ctx, env, fromOutbox) },
	}
	if n.disk != nil {
		a.Fsync = n.disk.Fsync
	}
	o := confirm.Options{Format: n.relay.Format(), Rate: float64(n.options.Relay.PeerRate), Logger: n.logger}
	if n.options.Relay.PeerRate == relay.PeerRateOff {
		o.Rate = -1
	}
	if n.inbox != nil {
		o.Inbox = n.inbox
	}
	return confirm.NewServer(n.host, a, o)
}

// confirmCompared completes published messages that store-sync has found in this node's archive and in
// that of a named peer. Peers of an earlier release confirm in no other way.
func (n *Node) confirmCompared(ctx context.Context, held func(message.Key) bool) {
	waiting, err := n.options.Delivery.Unconfirmed(ctx)
	var ids []int64
	for key, id := range waiting {
		if held(key) {
			ids = append(ids, id)
		}
	}
	if err == nil && len(ids) > 0 {
		err = n.options.Delivery.Confirm(ctx, ids)
	}
	if err != nil {
		n.logger.Warn("published messages were not confirmed, and wait for the next store-sync", "error", err)
	}
}
