package bench

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"
)

const (
	stall            = 30 * time.Second // how long a run may go without a delivery before it is given up
	lossPollInterval = time.Second      // how often the target is asked meanwhile whether anything was lost
)

// settling waits until a publisher has delivered to itself what it published. The
// receiver's deliveries do not wait for that.
type settling struct {
	handled            chan struct{} // one for each message that the publisher delivered to itself
	published, settled int
}

func newSettling(room int) settling { return settling{handled: make(chan struct{}, room)} }

func (s *settling) drain(ctx context.Context) error {
	if s.settled == s.published { // always in micro, where a timer would count as the node's allocation
		return nil
	}
	timer := time.NewTimer(stall)
	defer timer.Stop()
	for ; s.settled < s.published; s.settled++ {
		select {
		case <-s.handled:
		case <-ctx.Done():
			return ctx.Err()
		case <-timer.C:
			return fmt.Errorf("the publisher delivered %d of its own %d messages to itself", s.settled, s.published)
		}
	}
	return nil
}

// gathering reports a message as delivered when the receiver and all peers behind it have
// the message, so that what is measured contains what the peers cost. A message that
// comes to one of them again is reported again, which the driver refuses.
type gathering struct {
	delivered chan Delivery

	mu      sync.Mutex
	arrived [][]bool   // by node, the receiver first, and by number
	missing []int      // nodes that lack a message, by number
	latest  []Delivery // by number
}

func newGathering(messages, peers int) *gathering {
	g := &gathering{
		delivered: make(chan Delivery, messages+1), arrived: make([][]bool, 1+peers),
		missing: slices.Repeat([]int{1 + peers}, messages), latest: make([]Delivery, messages),
	}
	for i := range g.arrived {
		g.arrived[i] = make([]bool, messages)
	}
	return g
}

func (g *gathering) Delivered() <-chan Delivery { return g.delivered }

// arrive is note for a number that may be none of the run's.
func (g *gathering) arrive(node int, d Delivery) error {
	if d.Index < 0 || d.Index >= len(g.missing) {
		return fmt.Errorf("bench: message %d was not published", d.Index)
	}
	g.note(node, d)
	return nil
}

// note notes that a node has message d.Index: 0 is the receiver, 1 its first peer. The
// delivery that is reported has the latest times of all nodes.
func (g *gathering) note(node int, d Delivery) {
	g.mu.Lock()
	defer g.mu.Unlock()
	later := func(a, b time.Time) time.Time {
		if a.After(b) {
			return a
		}
		return b
	}
	d.At, d.Committed = later(d.At, g.latest[d.Index].At), later(d.Committed, g.latest[d.Index].Committed)
	again := g.arrived[node][d.Index]
	g.arrived[node][d.Index], g.latest[d.Index] = true, d
	if !again {
		g.missing[d.Index]--
	}
	if again || g.missing[d.Index] == 0 {
		select {
		case g.delivered <- d:
		default: // there are more reports than messages, which is enough to tell
		}
	}
}
