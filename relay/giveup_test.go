package relay

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
)

var errService = errors.New("the service is down")

// A service simulates a remote service that a stage calls. Each call takes delay and returns the result of answer.
type service struct {
	delay  time.Duration
	answer func(call int) error
	calls  int // calls that were not cancelled
}

func (s *service) stage(ctx context.Context, _ *message.Envelope) error {
	if err := pause(ctx, s.delay, nil); err != nil {
		return err
	}
	s.calls++
	return s.answer(s.calls)
}

func failsIf(fails func(call int) bool) func(int) error {
	return func(call int) error {
		if fails(call) {
			return errService
		}
		return nil
	}
}

func always(err error) func(int) error { return func(int) error { return err } }

// publishAndStop publishes a burst and stops the relay at once. It returns how long the stop took.
func publishAndStop(t *testing.T, asApplication bool, messages int, stages ...Stage) (Stats, time.Duration) {
	o := Options{AllowNoPeers: true, Stages: stages}
	if asApplication {
		o = Options{AllowNoPeers: true, Application: stages}
	}
	n := start(t, o)
	finish := n.runApplication()
	n.burst(0, messages, 8)
	began := time.Now()
	finish()
	return n.stats(topicA), time.Since(began)
}

func withBothKindsOfStage(t *testing.T, test func(t *testing.T, asApplication bool)) {
	for name, asApplication := range map[string]bool{"Stages": false, "Application": true} {
		t.Run(name, func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) { test(t, asApplication) })
		})
	}
}

func TestStopAbandonsOnlyTheFailingStage(t *testing.T) {
	withBothKindsOfStage(t, func(t *testing.T, asApplication bool) {
		const messages = 100
		down, healthy := &service{delay: 2 * time.Second, answer: always(errService)}, &service{answer: always(nil)}
		s, took := publishAndStop(t, asApplication, messages, down.stage, healthy.stage)
		if took > failureTimeout+down.delay || healthy.calls != messages {
			t.Errorf("the stop took %v, and the healthy stage got %d of %d", took, healthy.calls, messages)
		}
		if s.Causes[DropStage] != messages {
			t.Errorf("want each message counted as a drop: %+v", s)
		}
	})
}

func TestStopWaitsForStageWithErrors(t *testing.T) {
	const messages = 40
	for name, s := range map[string]service{
		"one error":       {delay: 3 * time.Second, answer: failsIf(func(call int) bool { return call == 2 })},
		"a run of errors": {delay: time.Second, answer: failsIf(func(call int) bool { return call > 5 && call <= 20 })},
		"mostly errors":   {delay: time.Second, answer: failsIf(func(call int) bool { return call%10 != 0 })},
		"cannot publish":  {delay: time.Second, answer: always(fmt.Errorf("reply: %w", ErrNotJoined))},
		"cannot join":     {delay: time.Second, answer: always(fmt.Errorf("join: %w", ErrClosed))},
	} {
		t.Run(name, func(t *testing.T) {
			withBothKindsOfStage(t, func(t *testing.T, asApplication bool) {
				s := s
				publishAndStop(t, asApplication, messages, s.stage)
				if s.calls != messages {
					t.Errorf("the stage finished %d of %d", s.calls, messages)
				}
			})
		})
	}
}

func TestFailingStageIsKeptUntilTheStop(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		const messages = 30
		down := &service{delay: 2 * time.Second, answer: always(errService)}
		n := start(t, Options{AllowNoPeers: true, Application: []Stage{down.stage}})
		finish := n.runApplication()
		n.burst(0, messages, 8)
		time.Sleep(messages * down.delay)
		finish()
		if down.calls != messages {
			t.Errorf("the stage got %d of %d", down.calls, messages)
		}
	})
}

// If the handlers of 30 topics fail during the same second, the stage has been failing for 1 s, not 30 s.
func TestConcurrentFailuresCountOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failures failureStreak
		began := time.Now()
		time.Sleep(time.Second)
		for range 30 {
			failures.record(began, errService)
		}
		if got := failures.duration(); got != time.Second {
			t.Errorf("got %v, want 1s", got)
		}
	})
}
