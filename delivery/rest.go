package delivery

import (
	"errors"
	"sync"
	"time"

	"github.com/msgpath/msgpath/internal/lifecycle"
)

// probeEvery is the time between the claims of an outbox that rests. They keep its status and its warning current,
// and find the messages that a wrapper of the node's Publisher sends elsewhere.
const probeEvery = 10 * time.Second

// A rest keeps an outbox from claiming while its node has no peers. Claims would only rewrite the backlog, and keep
// it from other senders on the same database.
//
// Only a [lifecycle.Outage] starts a rest, because any other error may concern one message or topic alone. A growing
// delay for each message would not do: it would outlast the outage, and a restart too.
type rest struct {
	mu        sync.Mutex
	published time.Time         // when the Publisher last succeeded
	postponed time.Time         // when it last returned an outage
	outage    *lifecycle.Outage // nil unless the outbox rests
	nextProbe time.Time
}

// note takes the result of a Publisher. persists says that the topic has failed for longer than it takes to connect.
func (r *rest) note(err error, persists bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if err == nil {
		r.published = now
		r.outage = nil
		return
	}
	outage, isOutage := errors.AsType[*lifecycle.Outage](err)
	if !isOutage {
		return
	}
	r.postponed = now
	// While a wrapper still publishes some topic, that topic needs all workers.
	if r.outage == nil && persists && now.Sub(r.published) > lostAfter {
		r.outage = outage
		r.nextProbe = now.Add(probeEvery)
	}
}

// next tells the idle worker whether to claim now, and how long to pause if it gets no message.
func (r *rest) next(poll time.Duration) (claims bool, pause time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.outage != nil && !r.outage.Lasts() {
		r.outage = nil
	}
	now := time.Now()
	switch {
	case r.outage != nil && now.Before(r.nextProbe):
		return false, DefaultPoll // asking the node costs no transaction
	case r.outage != nil:
		r.nextProbe = now.Add(probeEvery)
		return true, DefaultPoll
	case now.Sub(r.postponed) < probeEvery: // what the outage has postponed is due soon, and must not wait for a long Poll
		return true, min(poll, DefaultPoll)
	}
	return true, poll
}

// withoutDelay leaves a message due that the node has postponed during a rest, since the rest paces its tries. A
// delay would hide it from a sender with peers, and for ever if that one's polls fall in step with the probes.
// If a wrapper has chosen the message's fate, that stands.
func (r *rest) withoutDelay(err error) error {
	f, hasFate := errors.AsType[*fate](err)
	if !hasFate || !r.active() {
		return err
	}
	if _, isOfNode := f.error.(*lifecycle.Outage); isOfNode {
		return Later(0, err)
	}
	return err
}

func (r *rest) active() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.outage != nil
}
