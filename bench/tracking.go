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
	lossPollInterval = time.Second      // how often a run checks Target.Losses while it waits for a delivery
)

// selfDeliveries tracks the messages that a publisher delivers to its own application. The
// receiver may deliver a message before the publisher does.
type selfDeliveries struct {
	selfDelivered            chan struct{} // gets one value for each message that the publisher delivered to itself
	numPublished, numDrained int           // numDrained counts the values that drain has received from selfDelivered
}

func newSelfDeliveries(messages int) selfDeliveries {
	return selfDeliveries{selfDelivered: make(chan struct{}, messages)}
}

// recordSelfDelivery records that the publisher has delivered a message to itself. It never blocks, because a blocked
// node could not be stopped. Only repeated deliveries can fill the channel, and checkNodes fails the run for those.
func (s *selfDeliveries) recordSelfDelivery() {
	select {
	case s.selfDelivered <- struct{}{}:
	default:
	}
}

// drain waits until the publisher has delivered to itself every message that it published.
func (s *selfDeliveries) drain(ctx context.Context) error {
	// The scenario Micro has no publisher and always returns here. Allocating the timer would add to its measurement.
	if s.numDrained == s.numPublished {
		return nil
	}
	timer := time.NewTimer(stallTimeout)
	defer timer.Stop()
	for ; s.numDrained < s.numPublished; s.numDrained++ {
		select {
		case <-s.selfDelivered:
		case <-ctx.Done():
			return ctx.Err()
		case <-timer.C:
			return fmt.Errorf("the publisher delivered %d of its own %d messages to itself", s.numDrained, s.numPublished)
		}
	}
	return nil
}

// deliveryTracker reports a message as delivered when the receiver and all peers that it forwards to have the message,
// so that the measurement includes the cost of the peers. If a message reaches one of these nodes twice, the tracker
// reports it again. The driver (the publishing loop) reads these reports, and then fails the run.
type deliveryTracker struct {
	delivered chan Delivery

	mu      sync.Mutex
	arrived [][]bool   // indexed by node (0 is the receiver), then by message number
	missing []int      // by message number: how many nodes still lack the message
	latest  []Delivery // by message number: the latest At and the latest Committed of all nodes so far
}

func newDeliveryTracker(messages, peers int) *deliveryTracker {
	t := &deliveryTracker{
		delivered: make(chan Delivery, messages+1), arrived: make([][]bool, 1+peers),
		missing: slices.Repeat([]int{1 + peers}, messages), latest: make([]Delivery, messages),
	}
	for i := range t.arrived {
		t.arrived[i] = make([]bool, messages)
	}
	return t
}

func (t *deliveryTracker) Delivered() <-chan Delivery { return t.delivered }

// checkAndRecordArrival is like recordArrival, but returns an error if d.Index is out of range.
func (t *deliveryTracker) checkAndRecordArrival(node int, d Delivery) error {
	if d.Index < 0 || d.Index >= len(t.missing) {
		return fmt.Errorf("bench: message %d was not published", d.Index)
	}
	t.recordArrival(node, d)
	return nil
}

// recordArrival records that a node has message d.Index. Node 0 is the receiver, and node 1 its first peer. The
// Delivery that is reported has the latest At and the latest Committed of all nodes.
func (t *deliveryTracker) recordArrival(node int, d Delivery) {
	t.mu.Lock()
	defer t.mu.Unlock()
	later := func(a, b time.Time) time.Time {
		if a.After(b) {
			return a
		}
		return b
	}
	d.At = later(d.At, t.latest[d.Index].At)
	d.Committed = later(d.Committed, t.latest[d.Index].Committed)
	isRepeat := t.arrived[node][d.Index]
	t.arrived[node][d.Index] = true
	t.latest[d.Index] = d
	if !isRepeat {
		t.missing[d.Index]--
	}
	if isRepeat || t.missing[d.Index] == 0 {
		select {
		case t.delivered <- d:
		default: // the channel has more slots than there are messages, so if full it holds a repeat that fails the run
		}
	}
}
