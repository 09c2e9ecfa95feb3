package delivery

import (
	"errors"
	"sync"
	"time"

	"github.com/msgpath/msgpath/internal/lifecycle"
)

// probeInterval is the time between the claims of a suspended outbox. These probes keep its status and its warning
// current, and find the messages that a wrapper of the node's Publisher sends elsewhere.
const probeInterval = 10 * time.Second

// A suspension keeps an outbox from claiming, except for probes, while its node has no peers. Claims would only
// rewrite the backlog, and keep it from other senders on the same database.
//
// Only a [lifecycle.Outage] starts a suspension, because any other error may concern one message or topic alone. A
// backoff for each message is no substitute: it would outlast the outage, and a restart too.
type suspension struct {
	mu            sync.Mutex
	lastPublished time.Time         // when the Publisher last succeeded
	lastPostponed time.Time         // when the Publisher last returned an Outage
	outage        *lifecycle.Outage // nil unless the outbox is suspended
	nextProbe     time.Time
}

// notePublishResult starts or ends the suspension according to err, the result of a Publisher. persists says that
// publishing on the topic has failed for longer than it takes to connect.
func (s *suspension) notePublishResult(err error, persists bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if err == nil {
		s.lastPublished = now
		s.outage = nil
		return
	}
	outage, isOutage := errors.AsType[*lifecycle.Outage](err)
	if !isOutage {
		return
	}
	s.lastPostponed = now
	// While a wrapper still publishes some topic, that topic needs all workers.
	if s.outage == nil && persists && now.Sub(s.lastPublished) > lossTimeout {
		s.outage = outage
		s.nextProbe = now.Add(probeInterval)
	}
}

// nextPoll tells the idle worker whether to claim now, and how long to pause if it gets no message.
func (s *suspension) nextPoll(poll time.Duration) (shouldClaim bool, pause time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.outage != nil && !s.outage.Lasts() {
		s.outage = nil
	}
	now := time.Now()
	switch {
	case s.outage != nil && now.Before(s.nextProbe):
		return false, DefaultPoll // a short pause, because calling outage.Lasts costs no transaction
	case s.outage != nil:
		s.nextProbe = now.Add(probeInterval)
		return true, DefaultPoll
	case now.Sub(s.lastPostponed) < probeInterval:
		// The messages that the outage has postponed are due soon, and must not wait for a long Poll.
		return true, min(poll, DefaultPoll)
	}
	return true, poll
}

// withoutDelay removes the delay from err if err is the node's postponement for an Outage and the outbox is suspended.
// The probes already pace the retries. A delay would hide the message from a sender that has peers, and for ever if
// that sender's polls fall in step with the probes. If a wrapper of the Publisher has called Dead or Later itself,
// err is returned unchanged.
func (s *suspension) withoutDelay(err error) error {
	outcomeErr, ok := errors.AsType[*outcomeError](err)
	if !ok || !s.active() {
		return err
	}
	if _, isFromNode := outcomeErr.error.(*lifecycle.Outage); isFromNode {
		return Later(0, err)
	}
	return err
}

func (s *suspension) active() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.outage != nil
}
