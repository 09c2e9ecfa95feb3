package relay

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message"
)

// Wrap returns an Envelope with this relay's format and counters, for [Relay.Submit]. It takes
// data over.
func (r *Relay) Wrap(topic string, data []byte) *message.Envelope { return r.wrap(topic, data) }

// Submit is Publish for a message that a light client has handed to this node. It sends the bytes
// of env, which comes from Wrap, as they are, and reuses a decode that the caller has made. It takes
// env over.
//
// It returns the number of peers that the message is queued for: those that could be sent to both
// before and after. That is 0 if the last of them has left meanwhile. The errors are Publish's, but
// ErrNoPeers also with AllowNoPeers. With ErrDuplicate the number is of the peers that this node
// relays the topic with.
func (r *Relay) Submit(ctx context.Context, env *message.Envelope) (peers int, err error) {
	t := r.joined(env.Topic())
	if t == nil || !t.intake.begin() {
		return 0, fmt.Errorf("relay: submit on %q: %w", env.Topic(), ErrNotJoined)
	}
	defer t.intake.end()
	before := t.recipients()
	if len(before) == 0 {
		t.publishNoPeers.Add(1)
		return 0, fmt.Errorf("relay: submit on %q: %w", t.name, ErrNoPeers)
	}
	switch err := t.submit(ctx, env); {
	case errors.Is(err, ErrDuplicate):
		return len(before), fmt.Errorf("relay: submit on %q: %w", t.name, err)
	case err != nil:
		return 0, fmt.Errorf("relay: submit on %q: %w", t.name, err)
	}
	for _, p := range t.recipients() {
		if _, stayed := slices.BinarySearch(before, p); stayed {
			peers++
		}
	}
	return peers, nil
}

func (t *topic) submit(ctx context.Context, env *message.Envelope) error {
	if counters.Enabled {
		defer counters.Label(t.relay.opts.Counts, sitePublish).End()
	}
	_, err := env.Message(sitePublish)
	if err == nil {
		err = t.admit(ctx, len(env.Bytes()))
	}
	if err != nil {
		t.publishRefused.Add(1)
		return err
	}
	if _, err = t.sendEnvelope(ctx, env, false); err != nil {
		t.handling.withdraw()
	}
	return err
}

// recipients returns, in ascending order, the peers that gossipsub sends this node's own messages to.
func (t *topic) recipients() []peer.ID {
	peers := slices.DeleteFunc(t.gossip.ListPeers(), func(p peer.ID) bool {
		return !t.relay.publishesTo(p) || !t.relay.outbound.serves(p)
	})
	slices.Sort(peers)
	return peers
}
