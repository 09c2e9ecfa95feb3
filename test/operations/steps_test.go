package operations

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/msgpath/msgpath/archive/sqlite"
	"github.com/msgpath/msgpath/relay"
)

// run starts the nodes and follows the schedule until a check fails. A failed gossip check only sets c.gossipErr.
func (c *cluster) run(ctx context.Context) error {
	for _, m := range c.members {
		if err := c.start(m); err != nil {
			return err
		}
	}
	if err := c.awaitConnected(c.links); err != nil {
		return err
	}
	for _, s := range c.steps {
		c.journal.begin(s.op)
		if err := c.runStep(ctx, s); err != nil {
			return err
		}
		if err := c.probe(s.probes, c.links); err != nil {
			return err
		}
		c.tally[string(s.op)]++
	}
	for _, m := range c.members {
		if err := await(progressTimeout, pollInterval, m.ready); err != nil {
			return err
		}
	}
	c.tally[acknowledged] = len(c.ledger.snapshot())
	c.tally[heldNowhere] = c.tally[acknowledged] - len(c.survived)
	if c.gossipErr != nil {
		return nil
	}
	return checkEvidence(c.tally)
}

func (c *cluster) runStep(ctx context.Context, s step) error {
	switch s.op {
	case opBurst, opFlood:
		return c.probe(s.during, c.links)
	case opOverload:
		return c.overload(s.during[0])
	case opSettle:
		return c.settle(s)
	case opStall, opSilence, opTimeout, opPartition, opSplitRestart:
		return c.interruptLinks(s)
	case opRestart:
		return c.whilePublishing(s, func() error { return c.restart(s) })
	case opComeback, opComebackTimeout:
		return c.comeBack(s)
	case opBlock, opFail, opFailInserts, opPostgres:
		return c.loseDatabase(ctx, s)
	case opFailReads:
		return c.failReads(ctx, s)
	case opBackup:
		return c.whilePublishing(s, func() error { return c.backUp(ctx, c.members[s.node]) })
	case opRestore, opWipe:
		return c.whilePublishing(s, func() error { return c.restore(ctx, s) })
	}
	return fmt.Errorf("unknown operation %q", s.op)
}

// readArchives reads all archives, and adds their messages to c.survived.
func (c *cluster) readArchives() ([]hashes, error) {
	archives := make([]hashes, len(c.members))
	for i, m := range c.members {
		var err error
		if archives[i], err = m.held(); err != nil {
			return nil, err
		}
		maps.Copy(c.survived, archives[i])
	}
	return archives, nil
}

// settle waits until the archives have converged.
func (c *cluster) settle(s step) error {
	if err := c.probe(s.during, c.links); err != nil {
		return err
	}
	return c.awaitSync(func() error {
		archives, err := c.readArchives()
		if err != nil {
			return err
		}
		compared, err := checkArchives(c.plan, c.ledger.snapshot(), c.survived, archives)
		c.tally[rowsCompared] = compared
		return err
	})
}

// interruptLinks stalls, silences or cuts s.links. Meanwhile gossip must work on the other links.
func (c *cluster) interruptLinks(s step) error {
	faultEnds := time.After(s.duration)
	c.eachProxy(s.links, (*proxy).stall)
	resume := sync.OnceFunc(func() { c.eachProxy(s.links, (*proxy).resume) })
	defer resume()
	if s.op != opStall {
		c.eachProxy(s.links, (*proxy).silence)
	}
	if s.op == opPartition || s.op == opSplitRestart {
		c.eachProxy(s.links, (*proxy).reset)
		if err := c.awaitDisconnected(s.links); err != nil {
			return err
		}
	}
	if s.op == opSplitRestart {
		if err := c.restart(s); err != nil {
			return err
		}
	}
	if err := c.probe(s.during, c.linksExcept(s.links)); err != nil {
		return err
	}
	<-faultEnds
	if s.op == opSilence {
		c.eachProxy(s.links, (*proxy).reset)
	}
	if s.op == opSilence || s.op == opTimeout {
		resume()
		if err := c.awaitHangUp(s.links); err != nil {
			return err
		}
	}
	if s.op == opTimeout {
		return c.awaitLinks(progressTimeout, s.links, c.checkSilenceLogged)
	}
	return nil
}

func (c *cluster) checkSilenceLogged(l link) error {
	for _, n := range []int{l.from, l.to} {
		if !c.journal.has(n, `level=WARN msg="connection is silent`) {
			return problemf(n, "has not warned of the silent connection %v", l)
		}
	}
	return nil
}

// stopAndStart stops s.node, calls meanwhile, and starts the node again. Its archive must then hold the kept messages.
// The node's links are stalled for that check, so that store sync cannot hide a loss.
func (c *cluster) stopAndStart(s step, kept hashes, meanwhile func() error) error {
	m := c.members[s.node]
	if err := c.stop(m); err != nil {
		return err
	}
	if err := meanwhile(); err != nil {
		return err
	}
	time.Sleep(s.duration)
	links := c.linksOf(s.node)
	c.eachProxy(links, (*proxy).stall)
	defer c.eachProxy(links, (*proxy).resume)
	if err := c.start(m); err != nil {
		return err
	}
	held, err := m.held()
	if err != nil {
		return err
	}
	return checkKept(s.node, "started", c.ledger.snapshot(), kept, held)
}

func (c *cluster) restart(s step) error {
	held, err := c.members[s.node].held()
	if err != nil {
		return err
	}
	return c.stopAndStart(s, held, func() error { return nil })
}

// comeBack silences a node's connections and restarts the node. While the peers still hold the dead connections,
// it checks gossip on all links except those on which a peer dials the node.
func (c *cluster) comeBack(s step) error {
	links := c.linksOf(s.node)
	err := c.whilePublishing(s, func() error {
		c.eachProxy(links, (*proxy).silence)
		return c.restart(s)
	})
	if err != nil {
		return err
	}
	if err := c.probe(s.probes, c.linksWhere(func(l link) bool { return l.to != s.node })); err != nil {
		return err
	}
	if s.op == opComeback {
		c.eachProxy(links, (*proxy).reset)
	}
	return c.awaitHangUp(links)
}

// loseDatabase sends a burst to a node while its database is unavailable. The burst fits into the
// node's queues, so neither gossip nor the archive may lose anything.
func (c *cluster) loseDatabase(ctx context.Context, s step) error {
	var end func() error
	if s.op == opPostgres {
		if err := c.server.Stop(); err != nil {
			return err
		}
		end = func() error { return c.server.Start(ctx) }
	} else {
		endOutage := c.members[s.node].outage.begin(s.op)
		end = func() error { endOutage(); return nil }
	}
	ended := make(chan error, 1)
	time.AfterFunc(s.duration, func() { ended <- end() })
	f := c.publishTracked(s.during[0], c.links)
	if err := <-ended; err != nil {
		return err
	}
	return c.awaitDelivery(f)
}

func (c *cluster) backUp(ctx context.Context, m *member) error {
	held, err := m.held()
	if err != nil {
		return err
	}
	m.backup = backup{file: c.newFileName(), held: held}
	return sqlite.Backup(ctx, m.file, m.backup.file, func(_, _ int64) {})
}

// restore replaces a node's archive. Messages that no other archive has are legitimately lost, so
// it rebuilds c.survived.
func (c *cluster) restore(ctx context.Context, s step) error {
	m := c.members[s.node]
	var err error
	if s.op == opRestore {
		err = c.stopAndStart(s, m.backup.held, func() error { return sqlite.Restore(ctx, m.backup.file, m.file, func(_, _ int64) {}) })
	} else {
		err = c.wipe(s)
	}
	if err != nil {
		return err
	}
	clear(c.survived)
	_, err = c.readArchives()
	return err
}

// wipe simulates the loss of a node's machine and disk, including messages that no peer has received yet.
func (c *cluster) wipe(s step) error {
	links := c.linksOf(s.node)
	c.eachProxy(links, (*proxy).silence)
	if _, err := c.publish(s.unshared, 0); err != nil && !errors.Is(err, relay.ErrNoPeers) {
		return problemf(s.node, "cannot publish: %v", err)
	}
	return c.stopAndStart(s, nil, func() error {
		c.eachProxy(links, (*proxy).reset)
		c.newFile(c.members[s.node])
		return nil
	})
}

func (c *cluster) stopAll() error {
	stopped := make(chan error)
	for _, m := range c.members {
		go func() { stopped <- c.stop(m) }()
	}
	var errs []error
	for range c.members {
		errs = append(errs, <-stopped)
	}
	return errors.Join(errs...)
}
