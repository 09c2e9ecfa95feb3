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
	// overloadRate is the PeerRate of all nodes in a plan with an overload. Exceeding the default needs the whole CPU.
	overloadRate = 100

	// Publish lets a short burst exceed PeerRate. The first half of overloadTime uses up that allowance.
	overloadTime     = 12 * time.Second
	overloadMessages = 2 * overloadRate * int(overloadTime/time.Second)
	callTimeout      = time.Second
)

// An overloadResult is the outcome of the calls of an overload.
type overloadResult struct {
	sent            []message.Hash
	sentLastQuarter int
	refused         int   // calls that ended with ErrBusy or at their deadline
	err             error // any other error of a call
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
			ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
			defer cancel()
			hash, err := from.Publish(ctx, topicName(b.topic), c.ledger.message(b.size, time.Now()))
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err == nil:
				c.ledger.acknowledge(hash, o)
				result.sent = append(result.sent, hash)
				if i >= b.messages*3/4 {
					result.sentLastQuarter++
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

// checkOverload requires that Publish keeps accepting messages. Half of the last calls should succeed, but only a
// quarter must, to leave room for a busy machine.
func checkOverload(b burst, r overloadResult) error {
	if r.err != nil {
		return problemf(b.from, "cannot publish: %v", r.err)
	}
	if last := b.messages / 4; r.sentLastQuarter < last/4 {
		return problemf(b.from, "accepted only %d of the last %d calls at twice its peer rate", r.sentLastQuarter, last)
	}
	return nil
}

// overload publishes b faster than PeerRate allows. The accepted messages must arrive.
func (c *cluster) overload(b burst) error {
	if err := c.awaitConnected(c.links); err != nil {
		return err
	}
	f := c.trackBurst(b, c.links)
	result := c.offer(b)
	c.tally[overloadRefused] += result.refused
	f.sent = result.sent
	return errors.Join(checkOverload(b, result), c.awaitDelivery(f))
}
