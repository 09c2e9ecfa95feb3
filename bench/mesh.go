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
	"github.com/msgpath/msgpath/internal/lifecycle"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/relay"
)

// MaxNodes is the most nodes of a mesh.
const MaxNodes = 128

// lobbyTopic is what the nodes of a mesh are subscribed to until they join PubsubTopic.
const lobbyTopic = "/waku/2/rs/0/1"

// How many neighbours gossipsub grafts when it joins a topic, and how many it keeps at least on
// every network.
const (
	graftedAtJoin = 6
	graftedAlways = 4
)

// A member is one node of a mesh. It starts in the lobby.
type member interface {
	AddrInfo() peer.AddrInfo
	Connect(context.Context, peer.AddrInfo) error
	inLobby() []peer.ID
	// join joins PubsubTopic and then leaves the lobby.
	join() error
	publish(context.Context, *pb.WakuMessage) error
	// traffic returns the node's figures, once its event loop has finished what it has begun.
	traffic() traffic
	// settled returns the node's account, once its consumers are done with what it has delivered.
	settled(context.Context) (Account, error)
	losses() []string
	flush(context.Context) error
	verify(context.Context) (sharedRead int, err error)
	close() error
}

// traffic is what a node has done on PubsubTopic: its grafted peers, and copies of messages.
type traffic struct{ grafted, sent, received, duplicates int }

// meshTarget is a network of this project's nodes, or of bare gossipsub. A message is delivered
// when the application of every node has it, the publisher's included.
type meshTarget struct {
	*gathering
	options    NodeOptions
	raw        bool
	mixed      bool  // every second node is bare gossipsub that scores its peers
	hang       *hang // nil: no node hangs
	topology   topology.Graph
	publishers int // the first so many nodes publish round-robin

	members   []member
	published int
	batch     atomic.Pointer[batch]
	ids       gossipIDs            // for bare gossipsub
	want      map[message.Key]bool // for this project's nodes
}

func (t *meshTarget) Start(ctx context.Context, messages []*pb.WakuMessage) error {
	return startWhole(ctx, t, messages)
}

func (t *meshTarget) keepsMessages() bool { return true }

func (t *meshTarget) load(b *batch) error {
	t.batch.Store(b)
	if !t.raw {
		for _, m := range b.messages {
			t.want[t.options.keyOf(PubsubTopic, m)] = true
		}
	}
	if t.raw || t.mixed {
		return t.ids.load(b, t.options.gossipID)
	}
	return nil
}

func (t *meshTarget) open(ctx context.Context, messages int, _ []string) error {
	t.gathering, t.want = newGathering(messages, len(t.topology)-1), make(map[message.Key]bool, messages)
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

// connect returns when each node sees all its neighbours in the lobby.
func (t *meshTarget) connect(ctx context.Context) error {
	for i, m := range t.members {
		for _, n := range t.topology[i] {
			// Each node dials about half of its neighbours: gossipsub wants some outbound ones.
			if dials := (i < n) == ((i+n)%2 == 0); !dials {
				continue
			}
			if err := t.options.wires.connect(ctx, m, t.members[n].AddrInfo()); err != nil {
				return fmt.Errorf("bench: connect node %s to %s: %w", memberName(i), memberName(n), err)
			}
		}
	}
	for i, m := range t.members {
		if err := until(ctx, func() bool { return len(m.inLobby()) == len(t.topology[i]) }); err != nil {
			return fmt.Errorf("bench: wait for the neighbours of node %s: %w", memberName(i), err)
		}
	}
	return nil
}

// graft makes the connections gossipsub's mesh. Heartbeats would leave some out, depending on
// timing, and the paths would not receive the same number of copies. But a node that joins a
// topic grafts the subscribers that it knows. So the nodes join in order, each when its earlier
// neighbours have left the lobby, which they announce after their subscription.
func (t *meshTarget) graft(ctx context.Context) error {
	for i, m := range t.members {
		earlier, _ := slices.BinarySearch(t.topology[i], i)
		err := until(ctx, func() bool { return len(m.inLobby()) == len(t.topology[i])-earlier })
		if err == nil {
			err = m.join()
		}
		if err != nil {
			return fmt.Errorf("bench: join the topic on node %s: %w", memberName(i), err)
		}
	}
	for i, m := range t.members {
		want := len(t.topology[i])
		if want > graftedAtJoin {
			want = graftedAlways
		}
		if err := until(ctx, func() bool { return m.traffic().grafted >= want }); err != nil {
			return fmt.Errorf("bench: wait for %d grafted peers of node %s: %w", want, memberName(i), err)
		}
	}
	return nil
}

// until polls for a state that gossipsub does not signal.
func until(ctx context.Context, reached func() bool) error {
	for !reached() {
		if err := lifecycle.Sleep(ctx, time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

func (t *meshTarget) Publish(ctx context.Context, i int) error {
	for node := len(t.members) - 1; t.hang.strikes(node, i); node-- {
		t.hang.owe()
		t.gathering.note(node, Delivery{Index: i}) // nobody waits for it
	}
	err := t.members[i%t.publishers].publish(ctx, t.batch.Load().message(i))
	if err == nil {
		t.published++
	}
	return err
}

// note notes a delivery at a node.
func (t *meshTarget) note(node int, d Delivery) {
	if t.hang.strikes(node, d.Index) {
		t.hang.owed.Add(-1)
	} else {
		t.gathering.note(node, d)
	}
}

// drain waits for the duplicates that are still under way when all messages are delivered.
func (t *meshTarget) drain(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, stall)
	defer cancel()
	var sum traffic
	var lost []string
	t.hang.release()
	err := until(limited, func() bool {
		over := t.hang.over()
		sum = traffic{}
		for _, m := range t.members {
			one := m.traffic()
			sum.sent, sum.received, sum.duplicates = sum.sent+one.sent, sum.received+one.received, sum.duplicates+one.duplicates
		}
		if over && sum.received == sum.sent && sum.received == sum.duplicates+t.published*(len(t.members)-1) {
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

// announceTime is how long a node with trees may take to announce a message that it has withheld.
const announceTime = 450 * time.Millisecond

// awaitAnnouncements waits for the part of the last messages' cost that trees defer.
func (t *meshTarget) awaitAnnouncements(ctx context.Context) error {
	if t.raw || t.options.Base.Relay.Routing != relay.RoutingTrees {
		return nil
	}
	return lifecycle.Sleep(ctx, announceTime)
}

// awaitScores waits until a penalty for the last message would be among the Losses.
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
	if w := t.options.wires; w != nil && t.options.Base.Relay.Routing == relay.RoutingTrees {
		_ = lifecycle.Sleep(ctx, 2*w.most) // a needless request may be under way, and will bring a duplicate
	}
	if err := t.drain(ctx); err != nil {
		return nil, err
	}
	for _, m := range t.members {
		a, err := m.settled(ctx)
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

func (t *meshTarget) Verify(ctx context.Context) (sharedRead int, err error) {
	if lost := t.Losses(); len(lost) > 0 {
		return 0, errors.New(lost[0])
	}
	for i, m := range t.members {
		n, err := m.verify(ctx)
		if err != nil {
			return 0, fmt.Errorf("node %s: %w", memberName(i), err)
		}
		sharedRead += n
	}
	return sharedRead, nil
}

func (t *meshTarget) Close() error {
	t.hang.release()
	var errs []error
	for _, m := range t.members {
		errs = append(errs, m.close())
	}
	return errors.Join(errs...)
}
