package operations

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/internal/testutil/powerloss"
)

// failReads makes reads of s.node's disk fail while the node gets a burst and answers queries. The burst fits into the
// node's queues, so neither gossip nor the archive may lose anything.
func (c *cluster) failReads(ctx context.Context, s step) error {
	m := c.members[s.node]
	before, err := m.held()
	if err != nil {
		return err
	}
	queried := make(chan error, 1)
	queries := tally{}
	go func() { queried <- c.queryWhileReadsFail(ctx, s, before, queries) }()
	f := c.trackBurst(s.during[0], c.links)
	f.sent, err = c.publish(f.burst, s.duration)
	if err := <-queried; err != nil {
		return err
	}
	if err != nil {
		return problemf(f.from, "cannot publish: %v", err)
	}
	c.tally.add(queries)
	if err := c.awaitDelivery(f); err != nil {
		return err
	}
	after, err := m.query(ctx)
	if err != nil {
		return problemf(s.node, "fails a query although its disk works again: %v", err)
	}
	return checkKept(s.node, "went on", c.ledger.snapshot(), before, after)
}

// queryWhileReadsFail repeats a query for s.duration, and until one has failed. Each must fail or have all of want.
// It counts the outcomes in queries.
//
// The fault changes with each query. Short runs of failures matter most, because the archive's search for a damaged row
// then meets both reads that fail and reads that work.
func (c *cluster) queryWhileReadsFail(ctx context.Context, s step, want hashes, queries tally) error {
	m := c.members[s.node]
	defer m.disk.Fail(powerloss.Fault{}, 0)
	random := rand.New(rand.NewPCG(c.seed, 1))
	for began := time.Now(); time.Since(began) < s.duration || queries[failedQueries] == 0; time.Sleep(5 * time.Millisecond) {
		if time.Since(began) > s.duration+progressTimeout {
			return problemf(s.node, "has failed no query, so the fault proves nothing")
		}
		failures, first := 1<<random.IntN(8), 1+random.IntN(20)
		m.disk.Fail(powerloss.FailedReads(failures), first)
		got, err := m.query(ctx)
		if err != nil {
			queries[failedQueries]++
			continue
		}
		if err := checkKept(s.node, "answered a query", c.ledger.snapshot(), want, got); err != nil {
			return err
		}
		queries[wholeQueries]++
	}
	return nil
}

// query reads all messages of m's archive, page by page as a client does.
func (m *member) query(ctx context.Context) (hashes, error) {
	found := hashes{}
	for page, err := range m.node.Archive().Pages(ctx, archive.Query{Data: true, Limit: archive.MaxPage}) {
		if err != nil {
			return nil, err
		}
		for _, row := range page.Rows {
			found[row.Key.Hash] = true
		}
	}
	return found, nil
}
