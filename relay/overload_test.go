package relay

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/msgpath/msgpath/internal/testutil/p2ptest"
	"github.com/msgpath/msgpath/message"
)

// overloadRate is the PeerRate of these tests, in messages a second.
const overloadRate = 100

// overload calls Publish rate times a second for 30 s, as a server does for its requests: each call has its own
// goroutine and context. It returns how many calls of the last 10 s have succeeded.
func overload(
	t *testing.T, n *node, rate int, newContext func() (context.Context, context.CancelFunc),
) (accepted int) {
	var calls sync.WaitGroup
	var late atomic.Int64
	for i := range 30 * rate {
		calls.Go(func() {
			ctx, cancel := newContext()
			defer cancel()
			switch _, err := n.Publish(ctx, topicA, sample(i, 8)); {
			case err == nil && i >= 20*rate:
				late.Add(1)
			case err != nil && !errors.Is(err, ErrBusy) && ctx.Err() == nil:
				t.Errorf("call %d: %v", i, err)
			}
		})
		time.Sleep(time.Second / time.Duration(rate))
	}
	calls.Wait()
	return int(late.Load())
}

// callerContexts are the ways in which callers give up.
var callerContexts = map[string]func() (context.Context, context.CancelFunc){
	"deadline": func() (context.Context, context.CancelFunc) {
		return context.WithTimeout(context.Background(), time.Second)
	},
	"no deadline": func() (context.Context, context.CancelFunc) { return context.WithCancel(context.Background()) },
	"hang up": func() (context.Context, context.CancelFunc) {
		ctx, cancel := context.WithCancel(context.Background())
		time.AfterFunc(time.Second+time.Millisecond, cancel)
		return ctx, cancel
	},
}

// Publish is called at twice PeerRate. About PeerRate calls a second succeed, all their messages arrive, and the failed
// calls do not delay a later one.
func TestOverloadKeepsThroughput(t *testing.T) {
	for name, newContext := range callerContexts {
		t.Run(name, func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				a, b := pair(t, Options{PeerRate: overloadRate}, Options{PeerRate: overloadRate})
				if accepted := overload(t, a, 2*overloadRate, newContext); accepted < 9*overloadRate || accepted > 11*overloadRate {
					t.Errorf("%d calls succeeded in 10 s, want about %d", accepted, 10*overloadRate)
				}
				began := time.Now()
				a.publish(topicA, sample(-1, 8))
				if waited := time.Since(began); waited > 2*time.Second/overloadRate {
					t.Errorf("the call after the overload waited %v", waited)
				}
				expectNoLoss(t, int(a.stats(topicA).Published), a, b)
			})
		})
	}
}

// If the application consumes at a quarter of PeerRate, an overloaded Publish keeps that rate instead of stalling.
func TestOverloadWithLaggingApplication(t *testing.T) {
	p2ptest.Simulate(t, func(t *testing.T) {
		const lagging = overloadRate / maxSlowdown
		slow := func(ctx context.Context, _ *message.Envelope) error { return pause(ctx, time.Second/lagging, nil) }
		n := start(t, Options{AllowNoPeers: true, PeerRate: overloadRate, Subscription: 128, Application: []Stage{slow}})
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { _ = n.RunApplication(ctx) })
		if accepted := overload(t, n, 2*overloadRate, callerContexts["deadline"]); accepted < 9*lagging || accepted > 11*lagging {
			t.Errorf("%d calls succeeded in 10 s, want about %d", accepted, 10*lagging)
		}
		_ = n.Close()
		cancel()
		running.Wait()
	})
}

// Whether Publish waits for PeerRate or for a stage, it returns before its message is too old for an archive.
func TestAdmissionHasOneDeadline(t *testing.T) {
	slowStage := func(ctx context.Context, _ *message.Envelope) error { return pause(ctx, time.Second/overloadRate, nil) }
	for name, o := range map[string]Options{
		"rate":         {PeerRate: overloadRate},
		"short window": {PeerRate: overloadRate, ArchiveWindow: 4 * time.Second},
		"handler":      {PeerRate: PeerRateOff, Stages: []Stage{slowStage}},
	} {
		t.Run(name, func(t *testing.T) {
			p2ptest.Simulate(t, func(t *testing.T) {
				a, b := pair(t, o, Options{PeerRate: o.PeerRate})
				var calls sync.WaitGroup
				began := time.Now()
				for i := range 2000 {
					calls.Go(func() {
						if _, err := a.Publish(t.Context(), topicA, sample(i, 8)); err != nil && !errors.Is(err, ErrBusy) {
							t.Error(err)
						}
					})
				}
				calls.Wait()
				limit := a.opts.maxQueueWait() / 2
				s := a.stats(topicA)
				if took := time.Since(began); took > limit || float64(s.Published) < limit.Seconds()*overloadRate || s.PublishRefused == 0 {
					t.Errorf("the calls took %v, want at most %v at the full rate: %+v", took, limit, s)
				}
				expectNoLoss(t, int(s.Published), a, b)
			})
		})
	}
}
