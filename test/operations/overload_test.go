package operations

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/relay"
)

const (
	// overloadRate is the PeerRate of all nodes in a plan with an overload. The default would take the whole CPU.
	overloadRate = 100

	// In the first half of overloadTime the publisher uses up the lead that a burst may have.
	overloadTime     = 12 * time.Second
	overloadMessages = 2 * overloadRate * int(overloadTime/time.Second)
	callerDeadline   = time.Second
)

// An overloadResult is the outcome of the calls of an overload.
type overloadResult struct {
	sent     []message.Hash
	sentLast int   // of the calls in the last quarter, those that succeeded
	refused  int   // with ErrBusy, or at the caller's deadline
	err      error // any other error of a call
}

// offer publishes a burst at twice PeerRate, as a server does for its requests: each call has its own goroutine
// and deadline, and is not repeated.
func (c *cluster) offer(b burst) (result overloadResult) {
	from := c.members[b.from].node.Relay()
	o := origin{b.topic, fmt.Sprintf("step %d (%v)", c.journal.step, b)}
	var calls sync.WaitGroup
	var mu sync.Mutex
	for i := range b.messages {
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), callerDeadline)
			defer cancel()
			hash, err := from.Publish(ctx, topicName(b.topic), c.ledger.message(b.size, time.Now()))
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err == nil:
				c.ledger.acknowledge(hash, o)
				result.sent = append(result.sent, hash)
				if i >= b.messages*3/4 {
					result.sentLast++
				}
			case errors.Is(err, relay.ErrBusy), errors.Is(err, context.DeadlineExceeded):
				result.refused++
			default:
				result.err = err
			}
		})
		time.Sleep(overloadTime / time.Duration(b.messages))
	}
	calls.Wait()
	return result
}

// checkOverload requires that Publish has not collapsed. Half of the last calls should succeed; a quarter leaves
// room for a busy machine.
func checkOverload(b burst, r overloadResult) error {
	if r.err != nil {
		return problemf(b.from, "cannot publish: %v", r.err)
	}
	if last := b.messages / 4; r.sentLast < last/4 {
		return problemf(b.from, "accepted only %d of the last %d calls at twice its peer rate", r.sentLast, last)
	}
	return nil
}

// overload offers a node more than it may publish. What it accepts must arrive.
func (c *cluster) overload(b burst) error {
	if err := c.awaitConnected(c.links); err != nil {
		return err
	}
	f := c.newFlight(b, c.links)
	result := c.offer(b)
	c.tally[overloadRefused] += result.refused
	f.sent = result.sent
	return errors.Join(checkOverload(b, result), c.land(f))
}
