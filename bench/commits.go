package bench

import (
	"slices"
	"sync"
	"time"
)

// commits matches a node's deliveries with its archive's transactions, to set Delivery.Committed. It relies on
// the archive and the application getting the messages in the same order.
type commits struct {
	report                func(Delivery)
	commitFollowsDelivery bool // a delivery is reported only after its commit

	mu         sync.Mutex
	batches    []commit   // committed and not yet delivered
	deliveries []Delivery // delivered and not yet committed
}

type commit struct {
	messages int // not yet matched with a delivery
	at       time.Time
}

func (c *commits) onCommit(messages int, at time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.batches = append(c.batches, commit{messages, at})
	c.reportCommitted()
}

func (c *commits) onDelivery(d Delivery) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.batches) == 0 && !c.commitFollowsDelivery { // no commit came first: the archive does not store the message
		c.report(d)
		return
	}
	c.deliveries = append(c.deliveries, d)
	c.reportCommitted()
}

func (c *commits) reportCommitted() {
	for len(c.batches) > 0 && len(c.deliveries) > 0 {
		d, first := c.deliveries[0], &c.batches[0]
		d.Committed = first.at
		c.deliveries = slices.Delete(c.deliveries, 0, 1)
		first.messages--
		if first.messages == 0 {
			c.batches = slices.Delete(c.batches, 0, 1)
		}
		c.report(d)
	}
}
