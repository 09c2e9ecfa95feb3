package delivery

import (
	"errors"
	"sync"
	"time"

	"github.com/msgpath/msgpath/internal/base/lifecycle"
)

// probeInterval is the time between two probes, which are the only claims that a suspended outbox makes. They keep its
// status and its warning up to date. Also, an application may wrap the node's Publisher to send some topics elsewhere,
// and the probes find the messages of those topics.
const probeInterval = 10 * time.Second

// A suspension keeps an outbox from claiming messages, except for probes, while its node has no peers. A claim would
// only lease and release the waiting messages. That costs writes, and hides the messages from other processes that
// publish from the same database.
//
// Only a [lifecycle.Outage] starts a suspension, because any other error may concern just one message or topic. A
// backoff for each message would not do instead: it would still delay the message after the outage or a restart.
type suspension struct {
	mu            sync.Mutex
	lastPublished time.Time         // when the Publisher last succeeded
	lastPostponed time.Time         // when the Publisher last returned an Outage
	outage        *lifecycle.Outage // nil unless the outbox is suspended
	nextProbe     time.Time
}

// notePublishResult starts or ends the suspension according to err, the result of a Publisher. isPersistent says that
// publishing on the topic has failed for longer than it takes to connect.
func (s *suspension) notePublishResult(err error, isPersistent bool) {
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
	// Do not suspend while some messages are still published, as by a wrapper that sends their topic elsewhere. That
	// topic needs all workers.
	if s.outage == nil && isPersistent && now.Sub(s.lastPublished) > lossTimeout {
		s.outage = outage
		s.nextProbe = now.Add(probeInterval)
	}
}

// nextPoll tells the worker that polls whether to claim now, and how long to pause if it gets no message. poll is
// Options.Poll.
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

// withoutDelay turns the node's Later(delay, outage) into a postponement with no delay, if the outbox is suspended.
// probeInterval already spaces the retries. A delay would hide the message from another process that has peers, and
// would do so for ever if that process always polled just after a probe. Any other err is returned unchanged, including
// one on which a wrapper of the Publisher has called Dead or Later itself.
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
