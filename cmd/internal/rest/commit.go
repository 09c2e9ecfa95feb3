package rest

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/relay"
)

// The errors of a node without peers whose archive does not store. The client should retry after each.
var (
	errNeedsArchive   = errors.New("no peer is subscribed, so the message needs this node's archive")
	errArchiveStalled = fmt.Errorf("%w, and the archive is stalled: see /readyz", errNeedsArchive)
	errNotCommitted   = fmt.Errorf("%w, which has not stored it so far: try again with the same timestamp", errNeedsArchive)
)

// submit hands env, which encodes m, to the relay.
//
// Success means that a peer was sent the message or, without a peer, that the archive has committed it. Without a peer
// this node has the only copy, which a stop or a full queue would lose. The routes take relay.ErrNoPeers to mean that
// this node has the message, so submit returns that error only after the commit.
//
// With a peer, a stalled archive refuses nothing, even on a Waku node whose archive then misses the message. A refusal
// would keep the message from healthy peers too: js-waku discards a message after three more attempts, and nwaku's
// client after the first. Store sync fetches what the archive has missed.
func (s *Server) submit(ctx context.Context, env *message.Envelope, m *pb.WakuMessage) error {
	a, r := s.node.Archive(), s.node.Relay()
	if a == nil || m.GetEphemeral() {
		_, err := r.Submit(ctx, env)
		return err
	}
	if topic := env.Topic(); len(r.Peers(topic)) == 0 && s.isRelaying(topic) {
		if !s.commits.TryRLock() { // the node is stopping
			return relay.ErrClosed
		}
		defer s.commits.RUnlock()
		// Do not queue the message behind a stalled one, or each of its client's retries would be stored in the end.
		if a.Flush(ctx) != nil {
			return errArchiveStalled
		}
	}
	_, err := r.Submit(ctx, env)
	if isOnlyAtThisNode := errors.Is(err, relay.ErrNoPeers) && !errors.Is(err, relay.ErrNotJoined); isOnlyAtThisNode {
		return cmp.Or(s.awaitCommit(ctx, env, m), err)
	}
	return err
}

// awaitCommit waits until the archive is done with the messages that it has accepted, and returns nil if it has env or
// its retention no longer keeps env. Only a read can tell: the relay does not give the archive a retry, and a Waku node
// may have bypassed it.
func (s *Server) awaitCommit(ctx context.Context, env *message.Envelope, m *pb.WakuMessage) error {
	a := s.node.Archive()
	if a.Flush(ctx) != nil {
		return errNotCommitted
	}
	hash, _ := env.Hash(siteAnswer) // hashing a sealed message cannot fail
	has, err := a.Has(ctx, hash)
	if err != nil {
		return fmt.Errorf("%w: %v", errNotCommitted, err)
	}
	if has {
		return nil
	}
	if err := s.checkTimestamp(m); err != nil {
		return err
	}
	// A small retention can delete the message between its commit and the read, and no retry would bring it back.
	if key := (message.Key{Timestamp: m.GetTimestamp(), Hash: hash}); key.Compare(a.Oldest()) < 0 {
		return nil
	}
	return errNotCommitted
}
