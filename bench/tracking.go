package bench

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"
)

const (
	stallTimeout     = 30 * time.Second // how long a run may go without a delivery before it fails
	lossPollInterval = time.Second      // how often a waiting driver checks Target.Losses
)

// selfDeliveries tracks the messages that a publisher delivers to its own application. The
// receiver may deliver a message before the publisher does.
type selfDeliveries struct {
	handled            chan struct{} // gets one value for each message that the publisher delivered to itself
	published, drained int           // drained counts the values received from handled
}

func newSelfDeliveries(messages int) selfDeliveries {
	return selfDeliveries{handled: make(chan struct{}, messages)}
}

func (s *selfDeliveries) drain(ctx context.Context) error {
	if s.drained == s.published { // always true in micro, where a timer would count as the node's allocation
		return nil
	}
	timer := time.NewTimer(stallTimeout)
	defer timer.Stop()
	for ; s.drained < s.published; s.drained++ {
		select {
		case <-s.handled:
		case <-ctx.Done():
			return ctx.Err()
		case <-timer.C:
			return fmt.Errorf("the publisher delivered %d of its own %d messages to itself", s.drained, s.published)
		}
	}
	return nil
}

// deliveryTracker reports a message as delivered when the receiver and all peers that it forwards to have
// the message, so that the measurement includes the cost of the peers. A message that reaches one of these
// nodes twice is reported again, which makes the driver fail the run.
type deliveryTracker struct {
	delivered chan Delivery

	mu      sync.Mutex
	arrived [][]bool   // indexed by node (0 is the receiver), then by message number
	missing []int      // by message number: how many nodes still lack the message
	latest  []Delivery // by message number: the latest times at any node so far
}

func newDeliveryTracker(messages, peers int) *deliveryTracker {
	g := &deliveryTracker{
		delivered: make(chan Delivery, messages+1), arrived: make([][]bool, 1+peers),
		missing: slices.Repeat([]int{1 + peers}, messages), latest: make([]Delivery, messages),
	}
	for i := range g.arrived {
		g.arrived[i] = make([]bool, messages)
	}
	return g
}

func (g *deliveryTracker) Delivered() <-chan Delivery { return g.delivered }

// checkAndRecordArrival is like recordArrival, but returns an error if d.Index is out of range.
func (g *deliveryTracker) checkAndRecordArrival(node int, d Delivery) error {
	if d.Index < 0 || d.Index >= len(g.missing) {
		return fmt.Errorf("bench: message %d was not published", d.Index)
	}
	g.recordArrival(node, d)
	return nil
}

// recordArrival records that a node has message d.Index. Node 0 is the receiver, and node 1 its first peer. The
// delivery that is reported has the latest times of all nodes.
func (g *deliveryTracker) recordArrival(node int, d Delivery) {
	g.mu.Lock()
	defer g.mu.Unlock()
	later := func(a, b time.Time) time.Time {
		if a.After(b) {
			return a
		}
		return b
	}
	d.At, d.Committed = later(d.At, g.latest[d.Index].At), later(d.Committed, g.latest[d.Index].Committed)
	isRepeat := g.arrived[node][d.Index]
	g.arrived[node][d.Index] = true
	g.latest[d.Index] = d
	if !isRepeat {
		g.missing[d.Index]--
	}
	if isRepeat || g.missing[d.Index] == 0 {
		select {
		case g.delivered <- d:
		default: // the channel is full, so it already holds a repeat for the driver to see
		}
	}
}
