package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/msgpath/msgpath/bench/internal/bare"
	"github.com/msgpath/msgpath/bench/internal/topology"
	"github.com/msgpath/msgpath/internal/base/lifecycle"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/relay"
)

// maxNodes is the maximum number of nodes in a mesh.
const maxNodes = 128

// lobbyTopic is "the lobby": a topic to which the nodes of a mesh subscribe until they join PubsubTopic. A node can
// tell from its peers in the lobby which neighbours have not joined yet; see meshTarget.graft.
const lobbyTopic = "/waku/2/rs/0/1"

const (
	maxGraftedAtJoin = 6 // the most neighbours that gossipsub grafts (adds to its mesh) when it joins a topic
	minGrafted       = 4 // fewest neighbours that gossipsub keeps grafted, on any relay.Network
)

// A member is one node of a mesh. It starts in the lobby.
type member interface {
	AddrInfo() peer.AddrInfo
	Connect(context.Context, peer.AddrInfo) error
	lobbyPeers() []peer.ID
	// join joins PubsubTopic and then leaves the lobby.
	join() error
	publish(context.Context, *pb.WakuMessage) error
	// traffic returns the node's traffic, once gossipsub's event loop has finished its current work.
	traffic() traffic
	// awaitAccount returns the node's Account, once the node has finished all work on the messages that it delivered.
	awaitAccount(context.Context) (Account, error)
	// The methods below do for one node what the methods of Target with the same names do.
	losses() []string
	flush(context.Context) error
	verify(context.Context) (numRehashed int, err error)
	close() error
}

// traffic counts a node's grafted peers on PubsubTopic, and the copies of messages that it sent and received there.
type traffic struct{ grafted, sent, received, duplicates int }

// meshTarget is the Target of the scenario mesh: a network of this project's nodes, of bare gossipsub nodes, or of
// both. A message counts as delivered when the application of every node has it, including that of the publisher.
type meshTarget struct {
	*deliveryTracker
	options    NodeOptions
	raw        bool  // every node is bare gossipsub
	mixed      bool  // every second node is bare gossipsub that scores its peers
	hang       *hang // nil: no node hangs
	topology   topology.Graph
	publishers int // nodes 0 to publishers-1 publish, round-robin

	members   []member
	published int
	batch     atomic.Pointer[batch]
	ids       gossipIDs            // finds the number of a message that bare gossipsub delivers
	wantKeys  map[message.Key]bool // keys that this project's nodes must hold at the end
}

func (t *meshTarget) Start(ctx context.Context, messages []*pb.WakuMessage) error {
	return openAndLoadAll(ctx, t, messages)
}

func (t *meshTarget) keepsMessages() bool { return true }

func (t *meshTarget) load(b *batch) error {
	t.batch.Store(b)
	if !t.raw {
		for _, m := range b.messages {
			t.wantKeys[t.options.keyOf(PubsubTopic, m)] = true
		}
	}
	if t.raw || t.mixed {
		return t.ids.load(b, t.options.gossipID)
	}
	return nil
}

func (t *meshTarget) open(ctx context.Context, messages int, _ []string) error {
	t.deliveryTracker = newDeliveryTracker(messages, len(t.topology)-1)
	t.wantKeys = make(map[message.Key]bool, messages)
	for i := range t.topology {
		start := t.startNode
		if t.raw || t.mixed && i%2 == 1 {
			start = t.startRaw
		}
		m, err := start(ctx, i)
		if err != nil {
			return err
		}
		t.members = append(t.members, m)
	}
	if err := t.connect(ctx); err != nil {
		return err
	}
	return t.graft(ctx)
}

func memberName(i int) string { return fmt.Sprintf("N%d", i+1) }

// connect connects the nodes, and waits until each sees all its neighbours in the lobby.
func (t *meshTarget) connect(ctx context.Context) error {
	for i, m := range t.members {
		for _, n := range t.topology[i] {
			// Each node dials about half of its neighbours, because gossipsub wants some outbound connections.
			if shouldDial := (i < n) == ((i+n)%2 == 0); !shouldDial {
				continue
			}
			if err := t.options.links.connect(ctx, m, t.members[n].AddrInfo()); err != nil {
				return fmt.Errorf("bench: connect node %s to %s: %w", memberName(i), memberName(n), err)
			}
		}
	}
	for i, m := range t.members {
		if err := pollUntil(ctx, func() bool { return len(m.lobbyPeers()) == len(t.topology[i]) }); err != nil {
			return fmt.Errorf("bench: wait for the neighbours of node %s: %w", memberName(i), err)
		}
	}
	return nil
}

// graft joins every node to PubsubTopic in such a way that the connections become gossipsub's mesh.
//
// If grafting were left to gossipsub's heartbeats, they would leave out some connections, depending on timing, and
// the variants being compared would receive different numbers of copies. But a node that joins a topic immediately
// grafts the subscribers that it knows of. So the nodes join in the order of their indexes, and each first waits until
// its neighbours with a lower index have left the lobby. A neighbour leaves the lobby after it has subscribed to
// PubsubTopic, so by then the node knows of that subscription.
func (t *meshTarget) graft(ctx context.Context) error {
	for i, m := range t.members {
		numEarlier, _ := slices.BinarySearch(t.topology[i], i)
		err := pollUntil(ctx, func() bool { return len(m.lobbyPeers()) == len(t.topology[i])-numEarlier })
		if err == nil {
			err = m.join()
		}
		if err != nil {
			return fmt.Errorf("bench: join the topic on node %s: %w", memberName(i), err)
		}
	}
	for i, m := range t.members {
		want := len(t.topology[i])
		if want > maxGraftedAtJoin {
			want = minGrafted
		}
		if err := pollUntil(ctx, func() bool { return m.traffic().grafted >= want }); err != nil {
			return fmt.Errorf("bench: wait for %d grafted peers of node %s: %w", want, memberName(i), err)
		}
	}
	return nil
}

// pollUntil polls for a state that gossipsub does not signal.
func pollUntil(ctx context.Context, reached func() bool) error {
	for !reached() {
		if err := lifecycle.Sleep(ctx, time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

func (t *meshTarget) Publish(ctx context.Context, i int) error {
	for node := len(t.members) - 1; t.hang.delays(node, i); node-- {
		t.hang.addPending()
		t.deliveryTracker.recordArrival(node, Delivery{Index: i}) // in advance, so as not to wait for a hung node
	}
	err := t.members[i%t.publishers].publish(ctx, t.batch.Load().message(i))
	if err == nil {
		t.published++
	}
	return err
}

// recordArrival records a delivery at a node. If the delivery is late because the node hung, recordArrival only
// decrements t.hang.pending: Publish has recorded that delivery in advance.
func (t *meshTarget) recordArrival(node int, d Delivery) {
	if t.hang.delays(node, d.Index) {
		t.hang.pending.Add(-1)
	} else {
		t.deliveryTracker.recordArrival(node, d)
	}
}

// drain releases any hung nodes, and waits for the copies that are still in flight after all messages are delivered.
func (t *meshTarget) drain(ctx context.Context) error {
	stallCtx, cancel := context.WithTimeout(ctx, stallTimeout)
	defer cancel()
	var sum traffic
	var lost []string
	t.hang.release()
	err := pollUntil(stallCtx, func() bool {
		caughtUp := t.hang.hasCaughtUp()
		sum = traffic{}
		for _, m := range t.members {
			nodeTraffic := m.traffic()
			sum.sent += nodeTraffic.sent
			sum.received += nodeTraffic.received
			sum.duplicates += nodeTraffic.duplicates
		}
		// Every copy that was sent has arrived, and each node but the publisher has a first copy of each message.
		if caughtUp && sum.received == sum.sent && sum.received == sum.duplicates+t.published*(len(t.members)-1) {
			return true
		}
		lost = t.Losses()
		return len(lost) > 0
	})
	switch {
	case len(lost) > 0:
		return errors.New(lost[0])
	case err != nil && ctx.Err() == nil:
		return fmt.Errorf("the nodes sent %d copies of %d messages, and received %d with %d duplicates", sum.sent, t.published, sum.received, sum.duplicates)
	}
	return err
}

// With relay.RoutingTrees, a node forwards a message to some peers, and announces it (by IHAVE) to the others.
// maxAnnounceDelay is how long the announcement may wait: trees.maxAnnounceDelay (400 ms) plus one timer tick.
const maxAnnounceDelay = 450 * time.Millisecond

// awaitAnnouncements waits until nodes with relay.RoutingTrees have sent their delayed announcements, so that the
// measured cost of the messages includes them.
func (t *meshTarget) awaitAnnouncements(ctx context.Context) error {
	if t.raw || t.options.Base.Relay.Routing != relay.RoutingTrees {
		return nil
	}
	return lifecycle.Sleep(ctx, maxAnnounceDelay)
}

// awaitScores waits until Losses would report a peer that gossipsub's scoring has penalised for the last message.
// It does nothing unless t.mixed is set.
func (t *meshTarget) awaitScores(ctx context.Context) error {
	if !t.mixed {
		return nil
	}
	return lifecycle.Sleep(ctx, bare.PenaltyTime)
}

func (t *meshTarget) Flush(ctx context.Context) error {
	var errs []error
	for _, m := range t.members {
		errs = append(errs, m.flush(ctx))
	}
	return errors.Join(errs...)
}

func (t *meshTarget) Nodes(ctx context.Context) (all []Account, err error) {
	if links := t.options.links; links != nil && t.options.Base.Relay.Routing == relay.RoutingTrees {
		// A redundant request for a message may still be in flight. Wait for the duplicate that answers it.
		_ = lifecycle.Sleep(ctx, 2*links.maxDelay)
	}
	if err := t.drain(ctx); err != nil {
		return nil, err
	}
	for _, m := range t.members {
		a, err := m.awaitAccount(ctx)
		if err != nil {
			return nil, err
		}
		all = append(all, a)
	}
	return all, nil
}

func (t *meshTarget) Losses() (lines []string) {
	for _, m := range t.members {
		lines = append(lines, m.losses()...)
	}
	return lines
}

func (t *meshTarget) Verify(ctx context.Context) (numRehashed int, err error) {
	if lost := t.Losses(); len(lost) > 0 {
		return 0, errors.New(lost[0])
	}
	for i, m := range t.members {
		n, err := m.verify(ctx)
		if err != nil {
			return 0, fmt.Errorf("node %s: %w", memberName(i), err)
		}
		numRehashed += n
	}
	return numRehashed, nil
}

func (t *meshTarget) Close() error {
	t.hang.release()
	var errs []error
	for _, m := range t.members {
		errs = append(errs, m.close())
	}
	return errors.Join(errs...)
}
