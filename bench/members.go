package bench

import (
	"context"
	"errors"
	"fmt"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/bench/internal/bare"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/relay"
	"github.com/msgpath/msgpath/verdict"
)

// nodeMember is a node of the mesh benchmark that runs this project's code. Like the receiver in the scenario Macro,
// it archives each message, adds the message's Key to Node.SyncSet and delivers the message to the application.
type nodeMember struct {
	*runningNode
	mesh         *meshTarget
	commits      commitMatcher
	firstMessage *message.Envelope // verify hashes it again, to detect a write to its bytes
}

func (t *meshTarget) startNode(ctx context.Context, i int) (_ member, err error) {
	m := &nodeMember{mesh: t}
	m.commits.report = func(d Delivery) { t.recordArrival(i, d) }
	o := t.options.withArchive(t.options.commonOptions([]string{lobbyTopic}), &m.commits)
	if t.hang.delays(i, 0) { // node i simulates a hung node, by blocking in its validator
		o.Relay.Validators = []relay.Validator{t.hang.validate}
	}
	m.runningNode, err = startNode(ctx, memberName(i), verdict.RoleAll, o, t.options.Extra, func(_ context.Context, env *message.Envelope) error {
		number, err := t.batch.Load().identify(env)
		if err != nil {
			return err
		}
		if m.firstMessage == nil {
			m.firstMessage = env
		}
		m.commits.onDelivery(Delivery{Index: number, At: time.Now()})
		return nil
	})
	return m, err
}

// lobbyPeers returns the neighbours that are still in the lobby. The lobby is a topic to which each node subscribes
// until it has joined PubsubTopic, so that its neighbours can tell when it has joined.
func (m *nodeMember) lobbyPeers() []peer.ID { return m.Relay().Peers(lobbyTopic) }

func (m *nodeMember) join() error {
	return errors.Join(m.Relay().Join(PubsubTopic), m.Relay().Leave(lobbyTopic))
}

func (m *nodeMember) publish(ctx context.Context, msg *pb.WakuMessage) error {
	_, err := m.Relay().Publish(ctx, PubsubTopic, msg)
	return err
}

func (m *nodeMember) traffic() traffic {
	m.Relay().Peers(PubsubTopic) // called only to wait for gossipsub's event loop
	for _, s := range m.Relay().Stats() {
		if s.Topic == PubsubTopic {
			return traffic{grafted: s.Mesh, sent: int(s.Sent), received: int(s.Received), duplicates: int(s.Duplicates)}
		}
	}
	return traffic{}
}

func (m *nodeMember) awaitAccount(ctx context.Context) (Account, error) {
	err := m.waitForStages(ctx)
	return m.account(), err
}

func (m *nodeMember) flush(ctx context.Context) error { return m.Archive().Checkpoint(ctx) }

func (m *nodeMember) verify(ctx context.Context) (int, error) {
	if err := m.Relay().SharingError(); err != nil {
		return 0, err
	}
	return m.runningNode.verify(ctx, m.mesh.options, m.mesh.wantKeys, []*message.Envelope{m.firstMessage})
}

func (m *nodeMember) close() error { return m.stop() }

// rawMember is a node of the mesh benchmark that runs only go-libp2p-pubsub.
type rawMember struct {
	*bare.Node
	ids     *gossipIDs
	lobby   *pubsub.Subscription // subscription to lobbyTopic; join cancels it
	deliver func(context.Context, *pubsub.Message)
}

func (t *meshTarget) startRaw(ctx context.Context, i int) (member, error) {
	o := t.options.bareOptions()
	o.Scores = t.mixed       // turns on gossipsub's peer scoring
	if t.hang.delays(i, 0) { // node i simulates a hung node, by blocking in its validator
		o.Validator = func(ctx context.Context, _ peer.ID, _ *pubsub.Message) bool { return t.hang.validate(ctx, nil) == nil }
	}
	n, err := bare.New(ctx, memberName(i), verdict.RoleAll, o)
	if err != nil {
		return nil, err
	}
	m := &rawMember{Node: n, ids: &t.ids, deliver: func(_ context.Context, msg *pubsub.Message) {
		if number, ok := t.ids.number(msg.ID); ok {
			t.recordArrival(i, Delivery{Index: number, At: time.Now()})
		}
	}}
	lobby, err := n.Router.Join(lobbyTopic)
	if err == nil {
		m.lobby, err = lobby.Subscribe()
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("bench: start bare gossipsub: %w", err), n.Stop())
	}
	return m, nil
}

func (m *rawMember) lobbyPeers() []peer.ID { return m.Router.ListPeers(lobbyTopic) }

func (m *rawMember) join() error {
	defer m.lobby.Cancel()
	return m.Subscribe(m.deliver)
}

func (m *rawMember) publish(ctx context.Context, msg *pb.WakuMessage) error {
	return encodeAndPublish(ctx, m.Node, msg)
}

func (m *rawMember) traffic() traffic {
	m.Router.ListPeers(PubsubTopic) // called only to wait for gossipsub's event loop
	grafted, sent, received, duplicates := m.Traffic()
	return traffic{grafted: grafted, sent: sent, received: received, duplicates: duplicates}
}

func (m *rawMember) awaitAccount(context.Context) (Account, error) {
	return bareAccount(m.Node, true), nil
}
func (m *rawMember) losses() []string                    { return m.Losses() }
func (m *rawMember) flush(context.Context) error         { return nil }
func (m *rawMember) verify(context.Context) (int, error) { return 0, m.ids.verify() }
func (m *rawMember) close() error                        { return m.Stop() }
