package bench

import (
	"slices"
	"sync"
	"time"
)

// commitMatcher matches a node's deliveries with its archive's transactions, to set Delivery.Committed. It relies on
// the archive and the application getting the messages in the same order.
type commitMatcher struct {
	// report is called with each delivery, once the delivery has been matched or is known to have no commit.
	report func(Delivery)
	// commitFollowsDelivery is set if the application may get a message before the archive has committed it, as in a
	// Waku network. A delivery then waits for its commit before it is reported.
	commitFollowsDelivery bool

	mu                  sync.Mutex
	unmatchedCommits    []commit   // committed and not yet delivered
	unmatchedDeliveries []Delivery // delivered and not yet committed
}

// A commit is one transaction of the archive.
type commit struct {
	messages int // number of its messages that are not yet matched with a delivery
	at       time.Time
}

func (c *commitMatcher) onCommit(messages int, at time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unmatchedCommits = append(c.unmatchedCommits, commit{messages, at})
	c.reportCommitted()
}

func (c *commitMatcher) onDelivery(d Delivery) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.unmatchedCommits) == 0 && !c.commitFollowsDelivery {
		// A commit would have come before the delivery, so the archive does not store this message.
		c.report(d)
		return
	}
	c.unmatchedDeliveries = append(c.unmatchedDeliveries, d)
	c.reportCommitted()
}

func (c *commitMatcher) reportCommitted() {
	for len(c.unmatchedCommits) > 0 && len(c.unmatchedDeliveries) > 0 {
		d, first := c.unmatchedDeliveries[0], &c.unmatchedCommits[0]
		d.Committed = first.at
		c.unmatchedDeliveries = slices.Delete(c.unmatchedDeliveries, 0, 1)
		first.messages--
		if first.messages == 0 {
			c.unmatchedCommits = slices.Delete(c.unmatchedCommits, 0, 1)
		}
		c.report(d)
	}
}
