package bench

import (
	"slices"
	"sync"
	"time"
)

// commits gives each delivery of a node the time of its commit. The archive and the application
// get the messages in the same order.
type commits struct {
	report func(Delivery)
	late   bool // the archive commits after the application, and a delivery is reported only then

	mu         sync.Mutex
	batches    []commit   // committed and not yet delivered
	deliveries []Delivery // delivered and not yet committed
}

type commit struct {
	messages int
	at       time.Time
}

func (c *commits) committed(messages int, at time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.batches = append(c.batches, commit{messages, at})
	c.pair()
}

func (c *commits) delivered(d Delivery) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.batches) == 0 && !c.late { // the archive does not store it
		c.report(d)
		return
	}
	c.deliveries = append(c.deliveries, d)
	c.pair()
}

func (c *commits) pair() {
	for len(c.batches) > 0 && len(c.deliveries) > 0 {
		d, first := c.deliveries[0], &c.batches[0]
		d.Committed, c.deliveries = first.at, slices.Delete(c.deliveries, 0, 1)
		if first.messages--; first.messages == 0 {
			c.batches = slices.Delete(c.batches, 0, 1)
		}
		c.report(d)
	}
}
