package operations

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/archive"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/relay"
	"github.com/msgpath/msgpath/storesync/p2p"
)

// hashes is a set of messages.
type hashes map[message.Hash]bool

// A problem is a failed check, attributed to one node.
type problem struct {
	node int
	text string
}

func problemf(node int, format string, args ...any) error {
	return problem{node, fmt.Sprintf(format, args...)}
}

func (p problem) Error() string { return fmt.Sprintf("n%d %s", p.node, p.text) }

// checkArchives requires that each archive holds exactly the acknowledged messages of its node's
// topics that are in survived: seen in some archive since the last restore. It returns the number of correct rows.
func checkArchives(p plan, acknowledged map[message.Hash]origin, survived hashes, archives []hashes) (compared int, err error) {
	var errs []error
	for n, held := range archives {
		var missing, extra []message.Hash
		for h := range survived {
			if o, ok := acknowledged[h]; ok && p.subscribes(n, o.topic) && !held[h] {
				missing = append(missing, h)
			}
		}
		for h := range held {
			if o, ok := acknowledged[h]; !ok || !p.subscribes(n, o.topic) {
				extra = append(extra, h)
			}
		}
		compared += len(held) - len(extra)
		if missing != nil {
			errs = append(errs, problemf(n, "lacks %s", describe(missing, acknowledged)))
		}
		if extra != nil {
			errs = append(errs, problemf(n, "must not hold %s", describe(extra, acknowledged)))
		}
	}
	return compared, errors.Join(errs...)
}

// checkKept requires that after has all the messages of before. The problem begins with verb, such as "started".
func checkKept(node int, verb string, acknowledged map[message.Hash]origin, before, after hashes) error {
	lost := slices.DeleteFunc(slices.Collect(maps.Keys(before)), func(h message.Hash) bool { return after[h] })
	if len(lost) > 0 {
		return problemf(node, "%s without %s", verb, describe(lost, acknowledged))
	}
	return nil
}

// describe counts messages by their origin.
func describe(messages []message.Hash, acknowledged map[message.Hash]origin) string {
	counts := map[string]int{}
	for _, h := range messages {
		counts[cmp.Or(acknowledged[h].name, "no acknowledged Publish")]++
	}
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%d of %s", counts[name], name))
	}
	return fmt.Sprintf("%d messages: %s", len(messages), strings.Join(parts, ", "))
}

// A reception counts what one subscriber missed or dropped of a burst.
type reception struct {
	node        int
	hops        int // distance from the publisher
	missing     int // messages that did not arrive by gossip
	unhandled   int // messages accepted, but dropped before they reached the archive
	unforwarded int // copies dropped before validation, or on their way to a peer
	expired     int // copies discarded from a send queue; counted only on nodes with shortWindow
}

// queueLength is the default length of the relay's queues.
const queueLength = relay.DefaultSubscription

// checkGossip requires that a burst has reached every subscriber, with two exceptions. A forwarding node cannot make
// the publisher wait, so nodes beyond it may miss messages of a burst longer than queueLength. A node with shortWindow
// discards a copy that has waited a second to be sent. In both cases the nodes' drop counters must cover the loss.
func checkGossip(b burst, receptions []reception) error {
	counted, expired := 0, 0
	byPublisher := 0 // these drops excuse no loss, because Publish should have waited instead
	for _, r := range receptions {
		expired += r.expired
		if r.hops > 0 {
			counted += r.unforwarded
		} else {
			counted += r.expired
			byPublisher = r.unforwarded - r.expired
		}
	}
	var errs []error
	for _, r := range receptions {
		mayDrop := b.messages > queueLength && r.hops > 1
		if r.missing > expired && (!mayDrop || r.missing > counted) {
			errs = append(errs, problemf(r.node, "did not get %d of %v by gossip, %d hops away; the nodes counted %d drops, and the publisher %d more",
				r.missing, b, r.hops, counted, byPublisher))
		}
		if r.unhandled > 0 && !mayDrop {
			errs = append(errs, problemf(r.node, "dropped %d of %v before its archive, %d hops away", r.unhandled, b, r.hops))
		}
	}
	if errs != nil {
		errs = append(errs, problemf(b.from, "had acknowledged them"))
	}
	return errors.Join(errs...)
}

// checkAccounting checks the equation in "Accounting for drops" of package relay.
// It holds while no message is in flight.
func checkAccounting(node int, topics []relay.Stats) error {
	for _, s := range topics {
		in, out := s.Received-s.Duplicates+s.Published+s.Recovered, s.Delivered+s.Known+s.Rejected()+s.Dropped()
		if in != out {
			return problemf(node, "took in %d messages on %s and accounts for %d", in, s.Topic, out)
		}
	}
	return nil
}

// runCounts are a node's counts from one start to the next stop.
type runCounts struct {
	relay    []relay.Stats
	archive  archive.Stats
	sync     p2p.Stats
	repeated int // second deliveries to the application
	late     int // messages older than ArchiveWindow on arrival
}

// checkRunCounts checks the counts of a node that has stopped. They reveal faults that store sync would hide.
func checkRunCounts(node int, c runCounts) error {
	errs := []error{checkAccounting(node, c.relay)}
	if c.repeated > 0 {
		errs = append(errs, problemf(node, "gave its application %d messages a second time", c.repeated))
	}
	if c.archive.Failed > 0 { // no fault of a plan is permanent, or lasts into a stop
		errs = append(errs, problemf(node, "dropped %d messages that its archive had accepted", c.archive.Failed))
	}
	if c.archive.Damaged > 0 { // no fault of a plan changes a stored byte
		errs = append(errs, problemf(node, "deleted %d intact messages as damaged", c.archive.Damaged))
	}
	var unstored uint64
	for _, s := range c.relay {
		unstored += s.Causes[relay.DropStore]
	}
	if explained := c.sync.Failed + uint64(c.late); unstored > explained {
		errs = append(errs, problemf(node, "did not store %d messages, of which only %d came late or met a failure", unstored, explained))
	}
	if c.sync.Refused > 0 {
		errs = append(errs, problemf(node, "fetched %d messages by sync that it had to refuse", c.sync.Refused))
	}
	if n := c.sync.Sessions[p2p.Began][p2p.Faulted] + c.sync.Sessions[p2p.Answered][p2p.Faulted]; n > 0 {
		errs = append(errs, problemf(node, "accused honest peers of breaking the sync protocol in %d sessions", n))
	}
	return errors.Join(errs...)
}

// checkEvidence fails a run that has examined nothing.
func checkEvidence(t tally) error {
	for _, what := range []string{acknowledged, gossipChecked, rowsCompared} {
		if t[what] == 0 {
			return fmt.Errorf("the run proves nothing: no %s", what)
		}
	}
	return nil
}
