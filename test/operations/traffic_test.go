package operations

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/relay"
)

// publish publishes b, spread over duration or, if that is 0, as fast as Publish returns. Like an
// application it retries after an error, unless the node has no peers. It returns the
// acknowledged messages, and the error that ended the burst.
func (c *cluster) publish(b burst, duration time.Duration) (sent []message.Hash, err error) {
	from := c.members[b.from].node.Relay()
	o := origin{b.topic, fmt.Sprintf("step %d (%v)", c.journal.step, b)}
	for range b.messages {
		ctx, cancel := context.WithTimeout(context.Background(), progressTimeout)
		var hash message.Hash
		for {
			hash, err = from.Publish(ctx, topicName(b.topic), c.ledger.message(b.size, time.Now()))
			if err == nil || errors.Is(err, relay.ErrNoPeers) || ctx.Err() != nil {
				break
			}
			time.Sleep(pollInterval)
		}
		cancel()
		switch {
		case err == nil:
			c.ledger.acknowledge(hash, o)
			sent = append(sent, hash)
		case duration == 0 || !errors.Is(err, relay.ErrNoPeers):
			return sent, err
		}
		time.Sleep(duration / time.Duration(b.messages))
	}
	return sent, nil
}

// whilePublishing calls do while it publishes s.during. Gossip may lose those messages.
func (c *cluster) whilePublishing(s step, do func() error) error {
	published := make(chan error, len(s.during))
	for _, b := range s.during {
		go func() {
			_, err := c.publish(b, s.duration+500*time.Millisecond)
			if err != nil {
				err = problemf(b.from, "cannot publish: %v", err)
			}
			published <- err
		}()
	}
	err := do()
	for range s.during {
		err = errors.Join(err, <-published)
	}
	return err
}

// A trackedBurst is a published burst with the state that is needed to check its delivery.
type trackedBurst struct {
	burst
	hops   map[int]int // distance of each node that the burst must reach
	before map[int]relay.Stats
	sent   []message.Hash
}

// trackBurst notes the counts of the nodes before a burst is published.
func (c *cluster) trackBurst(b burst, links []link) trackedBurst {
	f := trackedBurst{burst: b, hops: c.hops(links, b.from, b.topic), before: map[int]relay.Stats{}}
	for n := range f.hops {
		f.before[n] = c.members[n].stats(b.topic)
	}
	return f
}

// publishTracked publishes b, which must reach every subscriber that is reachable over links.
func (c *cluster) publishTracked(b burst, links []link) trackedBurst {
	f := c.trackBurst(b, links)
	var err error
	f.sent, err = c.publish(b, 0)
	if alone := len(f.hops) == 1 && errors.Is(err, relay.ErrNoPeers); err != nil && !alone && c.gossipErr == nil {
		c.gossipErr = problemf(b.from, "published only %d of %v: %v", len(f.sent), b, err)
		c.journal.noteError(c.gossipErr)
	}
	return f
}

// receptions returns what each node has missed or dropped of f so far.
func (c *cluster) receptions(f trackedBurst) (all []reception) {
	for _, n := range slices.Sorted(maps.Keys(f.hops)) {
		now, before := c.members[n].stats(f.topic), f.before[n]
		since := func(cause relay.Cause) int { return int(now.Causes[cause] - before.Causes[cause]) }
		r := reception{
			node: n, hops: f.hops[n], unhandled: since(relay.DropSubscription),
			unforwarded: int(now.SendDropped+now.SendLost-before.SendDropped-before.SendLost) + since(relay.DropQueue) + since(relay.DropThrottle),
		}
		if c.nodes[n].window == shortWindow {
			r.expired = int(now.SendLost - before.SendLost)
		}
		if n != f.from {
			r.missing = c.members[n].witness.missing(f.sent)
		}
		all = append(all, r)
	}
	return all
}

// awaitDelivery waits until gossip has brought f to the nodes in f.hops, and they have handled it.
func (c *cluster) awaitDelivery(f trackedBurst) error {
	check := func() error { return checkGossip(f.burst, c.receptions(f)) }
	if c.gossipErr == nil {
		c.gossipErr = await(progressTimeout, pollInterval, check)
		c.journal.noteError(c.gossipErr)
	}
	if err := c.awaitIdle(); err != nil || c.gossipErr != nil {
		return err
	}
	c.gossipErr = check() // check again: a node may drop a message after it has arrived
	c.journal.noteError(c.gossipErr)
	for _, r := range c.receptions(f) {
		if r.hops > 0 {
			c.tally[gossipChecked] += len(f.sent) - r.missing
			c.tally[gossipExcused] += r.missing + r.unhandled
		}
	}
	return nil
}

// probe waits for the links, and checks that gossip carries the bursts over them.
func (c *cluster) probe(bursts []burst, links []link) error {
	if err := c.awaitConnected(links); err != nil {
		return err
	}
	var tracked []trackedBurst
	for _, b := range bursts {
		tracked = append(tracked, c.publishTracked(b, links))
	}
	for _, f := range tracked {
		if err := c.awaitDelivery(f); err != nil {
			return err
		}
	}
	return nil
}
