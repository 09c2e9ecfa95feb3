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

// shuttle is a target whose application takes some time for each message, one after the
// other, behind a queue, and delivers what its fault says.
type shuttle struct {
	queue      chan int
	out        chan Delivery
	publishing func(i int) error
	takes      func(i int) time.Duration
	fault      func(i int) []int // numbers to deliver for message i
	lost       []string
	most       int // messages in flight
	ended      chan struct{}
}

func newShuttle(room int) *shuttle {
	s := &shuttle{
		queue: make(chan int, room), out: make(chan Delivery, 2*room), ended: make(chan struct{}),
		publishing: func(int) error { return nil }, takes: func(int) time.Duration { return 0 }, fault: func(i int) []int { return []int{i} },
	}
	go func() {
		defer close(s.ended)
		for i := range s.queue {
			<-time.After(s.takes(i))
			for _, n := range s.fault(i) {
				s.out <- Delivery{Index: n, At: time.Now(), Committed: time.Now()}
			}
		}
	}()
	return s
}

func (s *shuttle) Publish(_ context.Context, i int) error {
	err := s.publishing(i)
	if err == nil {
		s.queue <- i
		s.most = max(s.most, len(s.queue)+len(s.out))
	}
	return err
}

func (s *shuttle) Close() error {
	close(s.queue)
	<-s.ended
	return nil
}

func (s *shuttle) Start(context.Context, []*pb.WakuMessage) error { return nil }
func (s *shuttle) Delivered() <-chan Delivery                     { return s.out }
func (s *shuttle) Flush(context.Context) error                    { return nil }
func (s *shuttle) Nodes(context.Context) ([]Account, error)       { return nil, nil }
func (s *shuttle) Losses() []string                               { return s.lost }
func (s *shuttle) Verify(context.Context) (int, error)            { return 0, nil }

// inBubble runs a test with a shuttle and fake time. The kernel's sleep knows none.
func inBubble(t *testing.T, room int, test func(t *testing.T, s *shuttle)) {
	t.Helper()
	kernel := preciseSleep
	preciseSleep = nil
	defer func() { preciseSleep = kernel }()
	synctest.Test(t, func(t *testing.T) { // which fails if a goroutine is left
		s := newShuttle(room)
		defer s.Close()
		test(t, s)
	})
}

func TestDriveDeliversEverythingWithinTheWindow(t *testing.T) {
	inBubble(t, 20, func(t *testing.T, s *shuttle) {
		s.takes = func(int) time.Duration { return time.Millisecond }
		d := newDriver(s, 20, 4)
		var told []int
		d.onDelivery = func(n int) { told = append(told, n) }
		if err := d.drive(t.Context(), 0, 20); err != nil {
			t.Fatal(err)
		}
		if len(told) != 20 || told[19] != 20 || s.most > 4 {
			t.Errorf("deliveries %v, %d in flight, window 4", told, s.most)
		}
		if d.sentToApp.Count() != 20 || d.sentToCommit.Count() != 20 || d.sentToApp.At(50) < 3*time.Millisecond {
			t.Errorf("%d and %d times, want 20; median %v, want 4 ms",
				d.sentToApp.Count(), d.sentToCommit.Count(), d.sentToApp.At(50))
		}
	})
}

func TestDriveRefusesWhatIsNotOnceAndUnaltered(t *testing.T) {
	for name, c := range map[string]struct {
		third []int // delivered for message 3
		lost  []string
		want  string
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
			inBubble(t, 8, func(t *testing.T, s *shuttle) {
				s.lost = c.lost
				s.fault = func(i int) []int {
					if i == 3 {
						return c.third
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

// stalling takes 100 µs for each message and a second for one.
func stalling(i int) time.Duration {
	if i == 1000 {
		return time.Second
	}
	return 100 * time.Microsecond
}

// TestStallShows: a receiver that stalls for 1 s at 1000 messages a second shows in the
// latencies of an open loop, and a closed loop of the same messages hides it (coordinated
// omission).
func TestStallShows(t *testing.T) {
	const messages = 4000
	for _, rate := range []float64{1000, 0} {
		inBubble(t, messages, func(t *testing.T, s *shuttle) {
			s.takes = stalling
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

// A publisher that is held up sends late, which the latency from the intended time shows and
// the latency from the send does not.
func TestBlockedPublishShows(t *testing.T) {
	const messages = 4000
	inBubble(t, messages, func(t *testing.T, s *shuttle) {
		s.publishing = func(i int) error { <-time.After(stalling(i) - 100*time.Microsecond); return nil }
		d := newDriver(s, messages, 1)
		d.rate = 1000
		if err := d.drive(t.Context(), 0, messages); err != nil {
			t.Fatal(err)
		}
		if d.dueToApp.At(99) < 500*time.Millisecond || d.sentToApp.At(99) >= 500*time.Millisecond {
			t.Errorf("p99 from the intended time %v, from the send %v", d.dueToApp.At(99), d.sentToApp.At(99))
		}
		// Of the messages due within the stall, the last is an interval late at most.
		if d.numLate < 990 || d.numLate > 999 {
			t.Errorf("%d messages were late, want those of one second but the last", d.numLate)
		}
	})
}

// A rate so low that nothing is in flight for long is no stall.
func TestOpenLoopWaitsForWhatIsNotDue(t *testing.T) {
	inBubble(t, 3, func(t *testing.T, s *shuttle) {
		d, start := newDriver(s, 3, 1), time.Now()
		d.rate = 0.01 // one in 100 s, more than what a run waits for a delivery
		if err := d.drive(t.Context(), 0, 3); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(start); took != 200*time.Second || d.dueToApp.At(100) != 0 {
			t.Errorf("took %v, latency %v", took, d.dueToApp.At(100))
		}
	})
}

func TestDriveEnds(t *testing.T) {
	refused := errors.New("refused")
	for name, c := range map[string]struct {
		fail func(s *shuttle, cancel func())
		want error
	}{
		"publishing fails": {func(s *shuttle, _ func()) {
			s.publishing = func(i int) error {
				if i == 5 {
					return refused
				}
				return nil
			}
		}, refused},
		"the context ends": {func(s *shuttle, cancel func()) {
			s.fault = func(i int) []int {
				if i == 5 {
					cancel()
				}
				return nil
			}
			s.publishing = func(i int) error {
				if i == 5 {
					cancel()
				}
				return nil
			}
		}, context.Canceled},
		"a message is lost": {func(s *shuttle, _ func()) {
			s.fault = func(i int) []int { return []int{i}[:min(1, max(i-5, 5-i))] }
		}, nil},
	} {
		for _, rate := range []float64{0, 1000} {
			t.Run(name, func(t *testing.T) {
				inBubble(t, 20, func(t *testing.T, s *shuttle) {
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

// Whatever sleeps, it sleeps no less than it was told.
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

// TestOpenLoopOfNodes sends to two nodes over loopback, of which the receiver's application
// stalls once. A busy machine that stops for long itself overflows a queue: there are several
// attempts.
func TestOpenLoopOfNodes(t *testing.T) {
	o := small(Macro)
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
	run.Number = 0 // all runs together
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
	for _, of := range []string{"intended-commit", "intended", "sent-commit", "sent"} {
		want = append(want, "macro-zerocopy-"+of+"-run1.hgrm", "macro-zerocopy-"+of+".hgrm")
	}
	slices.Sort(want)
	if !slices.Equal(names, want) {
		t.Errorf("files %v, want %v", names, want)
	}
}
