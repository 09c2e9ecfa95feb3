package operations

import (
	"errors"
	"time"

	"github.com/msgpath/msgpath/storesync/p2p"
)

const (
	// progressTimeout is how long a wait may see no progress before it fails.
	progressTimeout = 30 * time.Second
	// redialTimeout is a node's longest backoff between two dials, plus time for the dials.
	redialTimeout = 45 * time.Second

	// hangUpTimeout is the 25 s in which a node closes a silent connection, with room for a busy machine. The
	// transport alone would take 40 s.
	hangUpTimeout = 35 * time.Second
	// topicsTimeout is how long connected nodes may take to learn each other's topics. It must expire before they
	// close a dead connection between them, or the test would miss a node that announces its topics on the dead one.
	topicsTimeout = 10 * time.Second
)

// await polls until check returns nil. It gives up when the error has stayed the same for limit,
// so that slow progress on a busy machine is no failure, and after ten times as long in any case.
func await(limit, interval time.Duration, check func() error) error {
	began := time.Now()
	for last, since := "", began; ; time.Sleep(interval) {
		err := check()
		switch {
		case err == nil, time.Since(began) > 10*limit:
			return err
		case err.Error() != last:
			last, since = err.Error(), time.Now()
		case time.Since(since) > limit:
			return err
		}
	}
}

// minSyncRounds is how many sessions a node must have begun per neighbour before awaitSync gives up. The order of the
// neighbours changes with each round, and on a busy machine a session may time out.
const minSyncRounds = 4

// awaitSync is like await, for a check that depends on store sync. A hub syncs with its leaves one after another, which
// on a busy machine can outlast progressTimeout. So awaitSync also allows time for minSyncRounds.
func (c *cluster) awaitSync(check func() error) error {
	began := time.Now()
	before := c.sessionsBegun()
	for {
		err := await(progressTimeout, time.Second, check)
		roundsDone := true
		for n, sessions := range c.sessionsBegun() {
			if !c.nodes[n].answersOnly && sessions-before[n] < minSyncRounds*len(c.linksOf(n)) {
				roundsDone = false
			}
		}
		if err == nil || roundsDone || time.Since(began) > 10*progressTimeout {
			return err
		}
	}
}

// sessionsBegun returns the number of sync sessions that each node has begun and ended in its present run.
func (c *cluster) sessionsBegun() []int {
	sessions := make([]int, len(c.members))
	for n, m := range c.members {
		for _, count := range m.node.Syncer().Stats().Sessions[p2p.Began] {
			sessions[n] += int(count)
		}
	}
	return sessions
}

const pollInterval = 50 * time.Millisecond

func (c *cluster) awaitLinks(limit time.Duration, links []link, check func(link) error) error {
	return await(limit, pollInterval, func() error {
		var errs []error
		for _, l := range links {
			errs = append(errs, check(l))
		}
		return errors.Join(errs...)
	})
}

// awaitConnected waits until the links have connections, and then until their ends know each
// other's topics. From then on gossip must lose nothing, whether or not a mesh has formed.
func (c *cluster) awaitConnected(links []link) error {
	for attempt := 1; ; attempt++ {
		if err := c.awaitLinks(redialTimeout, links, c.checkConnected); err != nil || c.gossipErr != nil {
			return err
		}
		err := c.awaitLinks(topicsTimeout, links, c.checkTopicsKnown)
		if !errors.Is(err, errUnconnected) || attempt == 3 { // retry: a dial that the proxy delayed may have given up
			c.gossipErr = err
			c.journal.noteError(err)
			return nil
		}
	}
}

var errUnconnected = errors.New("a link has no connection")

func (c *cluster) checkConnected(l link) error {
	if alive, _ := c.proxies[l].connections(); alive == 0 {
		return errors.Join(problemf(l.from, "does not connect to n%d", l.to), errUnconnected)
	}
	return nil
}

func (c *cluster) checkTopicsKnown(l link) error {
	if err := c.checkConnected(l); err != nil {
		return err
	}
	for _, topic := range c.sharedTopics(l) {
		for _, ends := range []link{l, {l.to, l.from}} {
			if !c.members[ends.from].knows(c.members[ends.to], topic) {
				return problemf(ends.from, "does not know that its peer n%d subscribes to %s", ends.to, topicName(topic))
			}
		}
	}
	return nil
}

// awaitDisconnected waits until the ends of the links have lost each other. It fails if they have
// a connection that bypasses the proxy.
func (c *cluster) awaitDisconnected(links []link) error {
	return c.awaitLinks(progressTimeout, links, func(l link) error {
		from, to := c.members[l.from], c.members[l.to]
		for _, topic := range c.sharedTopics(l) {
			if from.knows(to, topic) || to.knows(from, topic) {
				return problemf(l.from, "and n%d are still peers after their link was cut", l.to)
			}
		}
		return nil
	})
}

// awaitHangUp waits until both ends have closed the dead connections of the links.
func (c *cluster) awaitHangUp(links []link) error {
	err := c.awaitLinks(hangUpTimeout, links, func(l link) error {
		if _, dead := c.proxies[l].connections(); dead > 0 {
			return problemf(l.from, "or n%d keeps a dead connection", l.to)
		}
		return nil
	})
	time.Sleep(time.Second) // no event signals that a node has finished reacting to the closed connection
	return err
}

// awaitIdle waits until each node has had a moment with no message in flight.
func (c *cluster) awaitIdle() error {
	for _, m := range c.members {
		if err := await(progressTimeout, pollInterval,
			func() error { return checkAccounting(m.index, m.node.Relay().Stats()) }); err != nil {
			return err
		}
	}
	return nil
}
