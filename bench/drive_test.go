package bench

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/verdict"
)

// stubTarget queues the published messages and handles them one at a time. Message i takes delay(i).
type stubTarget struct {
	queue       chan int
	out         chan Delivery
	onPublish   func(i int) error
	delay       func(i int) time.Duration
	deliveries  func(i int) []int // the message numbers to deliver in place of message i
	lost        []string
	maxInFlight int
	ended       chan struct{}
}

func newStubTarget(queueLen int) *stubTarget {
	s := &stubTarget{
		queue: make(chan int, queueLen), out: make(chan Delivery, 2*queueLen), ended: make(chan struct{}),
		onPublish: func(int) error { return nil }, delay: func(int) time.Duration { return 0 },
		deliveries: func(i int) []int { return []int{i} },
	}
	go func() {
		defer close(s.ended)
		for i := range s.queue {
			<-time.After(s.delay(i))
			for _, n := range s.deliveries(i) {
				s.out <- Delivery{Index: n, At: time.Now(), Committed: time.Now()}
			}
		}
	}()
	return s
}

func (s *stubTarget) Publish(_ context.Context, i int) error {
	err := s.onPublish(i)
	if err == nil {
		s.queue <- i
		s.maxInFlight = max(s.maxInFlight, len(s.queue)+len(s.out))
	}
	return err
}

func (s *stubTarget) Close() error {
	close(s.queue)
	<-s.ended
	return nil
}

func (s *stubTarget) Start(context.Context, []*pb.WakuMessage) error { return nil }
func (s *stubTarget) Delivered() <-chan Delivery                     { return s.out }
func (s *stubTarget) Flush(context.Context) error                    { return nil }
func (s *stubTarget) Nodes(context.Context) ([]Account, error)       { return nil, nil }
func (s *stubTarget) Losses() []string                               { return s.lost }
func (s *stubTarget) Verify(context.Context) (int, error)            { return 0, nil }

// withFakeTime runs test with a new stubTarget under synctest. It disables preciseSleep, which ignores fake time.
func withFakeTime(t *testing.T, queueLen int, test func(t *testing.T, s *stubTarget)) {
	t.Helper()
	saved := preciseSleep
	preciseSleep = nil
	defer func() { preciseSleep = saved }()
	synctest.Test(t, func(t *testing.T) { // also fails if a goroutine leaks
		s := newStubTarget(queueLen)
		defer s.Close()
		test(t, s)
	})
}

func TestDriveDeliversEverythingWithinTheWindow(t *testing.T) {
	withFakeTime(t, 20, func(t *testing.T, s *stubTarget) {
		s.delay = func(int) time.Duration { return time.Millisecond }
		d := newDriver(s, 20, 4)
		var totals []int
		d.onDelivery = func(n int) { totals = append(totals, n) }
		if err := d.drive(t.Context(), 0, 20); err != nil {
			t.Fatal(err)
		}
		if len(totals) != 20 || totals[19] != 20 || s.maxInFlight > 4 {
			t.Errorf("deliveries %v, %d in flight, window 4", totals, s.maxInFlight)
		}
		if d.sentToApp.Count() != 20 || d.sentToCommit.Count() != 20 || d.sentToApp.At(50) < 3*time.Millisecond {
			t.Errorf("%d and %d times, want 20; median %v, want 4 ms",
				d.sentToApp.Count(), d.sentToCommit.Count(), d.sentToApp.At(50))
		}
	})
}

func TestDriveRefusesLostRepeatedOrUnknownMessages(t *testing.T) {
	for name, c := range map[string]struct {
		deliveries []int // the message numbers to deliver in place of message 3
		lost       []string
		want       string
	}{
		"lost":           {nil, nil, "after 3 deliveries"},
		"lost, and why":  {nil, []string{"node B: 1 lost, cause store"}, "first missing: 3; node B: 1 lost, cause store"},
		"twice":          {[]int{3, 3}, nil, "message 3 was delivered twice"},
		"not asked for":  {[]int{77}, nil, "message 77 was delivered and not published"},
		"not yet":        {[]int{7}, nil, "message 7 was delivered and not published"},
		"negative":       {[]int{-1}, nil, "message -1 was delivered and not published"},
		"one of earlier": {[]int{2}, nil, "message 2 was delivered twice"},
	} {
		t.Run(name, func(t *testing.T) {
			withFakeTime(t, 8, func(t *testing.T, s *stubTarget) {
				s.lost = c.lost
				s.deliveries = func(i int) []int {
					if i == 3 {
						return c.deliveries
					}
					return []int{i}
				}
				err := newDriver(s, 8, 1).drive(t.Context(), 0, 8)
				if err == nil || !strings.Contains(err.Error(), c.want) {
					t.Errorf("got %v, want an unusable run that says %q", err, c.want)
				}
			})
		})
	}
}

func delayWithStall(i int) time.Duration {
	if i == 1000 {
		return time.Second
	}
	return 100 * time.Microsecond
}

// If the receiver stalls for 1 s, an open loop (fixed send rate) must report high latencies. A closed loop (rate 0)
// waits for deliveries before it sends more, and so hides the stall (coordinated omission).
func TestStallShowsInOpenLoopLatency(t *testing.T) {
	const messages = 4000
	for _, rate := range []float64{1000, 0} {
		withFakeTime(t, messages, func(t *testing.T, s *stubTarget) {
			s.delay = delayWithStall
			d := newDriver(s, messages, DefaultWindow)
			d.rate = rate
			if err := d.drive(t.Context(), 0, messages); err != nil {
				t.Fatal(err)
			}
			if rate == 0 {
				if d.sentToApp.At(99) > 10*time.Millisecond || len(d.distributions(verdict.Series{})) > 0 {
					t.Errorf("closed loop: p99 %v: this test shows nothing", d.sentToApp.At(99))
				}
				return
			}
			if d.dueToApp.At(99) < 500*time.Millisecond || d.dueToApp.At(100) < time.Second || d.dueToCommit.At(99) < d.dueToApp.At(99) || len(d.distributions(verdict.Series{})) != 4 {
				t.Errorf("open loop: p99 %v: a stall of 1 s does not show", d.dueToApp.At(99))
			}
			if d.numLate != 0 {
				t.Errorf("%d messages were sent late, and publishing never blocks", d.numLate)
			}
		})
	}
}

// A blocked Publish delays later sends. The delay must show in the latency from the scheduled send time (dueToApp), but
// not in the latency from the actual send (sentToApp).
func TestBlockedPublishShowsInScheduledLatency(t *testing.T) {
	const messages = 4000
	withFakeTime(t, messages, func(t *testing.T, s *stubTarget) {
		s.onPublish = func(i int) error { <-time.After(delayWithStall(i) - 100*time.Microsecond); return nil }
		d := newDriver(s, messages, 1)
		d.rate = 1000
		if err := d.drive(t.Context(), 0, messages); err != nil {
			t.Fatal(err)
		}
		if d.dueToApp.At(99) < 500*time.Millisecond || d.sentToApp.At(99) >= 500*time.Millisecond {
			t.Errorf("p99 from the intended time %v, from the send %v", d.dueToApp.At(99), d.sentToApp.At(99))
		}
		// 1000 sends are due during the stall. The last is delayed by only 1 ms (1/rate), which does not count as late.
		if d.numLate < 990 || d.numLate > 999 {
			t.Errorf("%d messages were late, want those of one second but the last", d.numLate)
		}
	})
}

// At a low rate, the driver must not mistake the pause between two messages for a stall.
func TestOpenLoopPauseIsNotAStall(t *testing.T) {
	withFakeTime(t, 3, func(t *testing.T, s *stubTarget) {
		d, start := newDriver(s, 3, 1), time.Now()
		d.rate = 0.01 // one message every 100 s, which is longer than stallTimeout
		if err := d.drive(t.Context(), 0, 3); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(start); took != 200*time.Second || d.dueToApp.At(100) != 0 {
			t.Errorf("took %v, latency %v", took, d.dueToApp.At(100))
		}
	})
}

func TestDriveEndsOnFailureOrCancellation(t *testing.T) {
	refused := errors.New("refused")
	for name, c := range map[string]struct {
		fail func(s *stubTarget, cancel func())
		want error
	}{
		"publishing fails": {func(s *stubTarget, _ func()) {
			s.onPublish = func(i int) error {
				if i == 5 {
					return refused
				}
				return nil
			}
		}, refused},
		"the context ends": {func(s *stubTarget, cancel func()) {
			s.deliveries = func(i int) []int {
				if i == 5 {
					cancel()
				}
				return nil
			}
			s.onPublish = func(i int) error {
				if i == 5 {
					cancel()
				}
				return nil
			}
		}, context.Canceled},
		"a message is lost": {func(s *stubTarget, _ func()) {
			s.deliveries = func(i int) []int { return []int{i}[:min(1, max(i-5, 5-i))] }
		}, nil},
	} {
		for _, rate := range []float64{0, 1000} {
			t.Run(name, func(t *testing.T) {
				withFakeTime(t, 20, func(t *testing.T, s *stubTarget) {
					ctx, cancel := context.WithCancel(t.Context())
					defer cancel()
					c.fail(s, cancel)
					d := newDriver(s, 20, 10)
					d.rate = rate
					err := d.drive(ctx, 0, 20)
					if err == nil || c.want != nil && !errors.Is(err, c.want) || c.want == context.Canceled && err != c.want {
						t.Errorf("got %v, want %v", err, c.want)
					}
				})
			})
		}
	}
}

// sleepUntil must not return early, whether it uses a runtime timer or preciseSleep.
func TestSleepUntil(t *testing.T) {
	for _, d := range []time.Duration{-time.Second, 0, time.Microsecond, preciseTail - 1, preciseTail + time.Millisecond} {
		at := time.Now().Add(d)
		if err := sleepUntil(t.Context(), at); err != nil {
			t.Fatal(err)
		}
		if early := time.Until(at); early > 0 {
			t.Errorf("sleep of %v ended %v early", d, early)
		}
	}
}

// With two real nodes over loopback, a stall of the receiver's application must show in the recorded latencies. The
// test retries, because a long pause of a busy machine can overflow a queue and invalidate the run.
func TestOpenLoopOfNodes(t *testing.T) {
	o := smallOptions(Macro)
	o.Paths, o.Messages, o.Rate, o.Archive, o.Histograms = []string{"zerocopy"}, 600, 1000, "memory", make(map[string][]byte)
	var r verdict.Record
	for range 5 {
		var delivered atomic.Int64
		o.Extra = func(node string, _ counters.Set, _ []byte) {
			if node == "B" && delivered.Add(1) == 100 {
				<-time.After(200 * time.Millisecond)
			}
		}
		var err error
		if r, err = Run(t.Context(), o); err != nil {
			t.Fatal(err)
		}
		if r.Runs[0].Unusable == "" {
			break
		}
	}
	run := r.Runs[0]
	if late := r.Sample(run, verdict.IntendedTime, 99); !(late >= 0.1) || !(r.Sample(run, verdict.SentCommit, 99.9) >= r.Sample(run, verdict.SentCommit, 50)) {
		t.Errorf("p99 %v s: a stall of 200 ms does not show: %s", late, run.Unusable)
	}
	run.Number = 0 // selects the samples of all runs combined
	if longest := r.Sample(run, verdict.IntendedTime, 100); !(longest >= 0.1) {
		t.Errorf("all runs: longest latency %v s", longest)
	}
	var names []string
	for name, text := range o.Histograms {
		names = append(names, name)
		if !strings.Contains(string(text), "Total count    =          600]") || !strings.Contains(string(text), "1/(1-Percentile)") {
			t.Errorf("%s: %s", name, text)
		}
	}
	slices.Sort(names)
	var want []string
	for _, latency := range []string{"intended-commit", "intended", "sent-commit", "sent"} {
		want = append(want, "macro-zerocopy-"+latency+"-run1.hgrm", "macro-zerocopy-"+latency+".hgrm")
	}
	slices.Sort(want)
	if !slices.Equal(names, want) {
		t.Errorf("files %v, want %v", names, want)
	}
}
