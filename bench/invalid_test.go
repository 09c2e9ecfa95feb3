package bench

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/msgpath/msgpath/message/pb"
	"github.com/msgpath/msgpath/verdict"
)

// expectReasons runs o and checks why each run is invalid. want maps the Path of each arm (benchmark variant) to a
// substring of the expected reason, or to "" for a valid run.
func expectReasons(t *testing.T, o Options, want map[string]string) {
	t.Helper()
	r, err := Run(t.Context(), o)
	if err != nil || len(r.Runs) != len(want) {
		t.Fatalf("%d of %d runs, error %v", len(r.Runs), len(want), err)
	}
	for _, run := range r.Runs {
		reason := want[run.Path]
		if !strings.Contains(run.Unusable, reason) || reason == "" && run.Unusable != "" {
			t.Errorf("%s: invalid because of %q, want %q", run.Path, run.Unusable, reason)
		}
	}
}

// scripted is a fake one-node Target that delivers messages immediately. Its first group of fields injects faults.
type scripted struct {
	failsAt    string                      // the call that fails; "Nodes 2" is the second call of Nodes
	deliveries map[int][]int               // deliveries[i] is delivered in place of message i
	extraStats verdict.Node                // added to the result of Nodes after the warm-up
	onDrain    func(context.Context) error // runs after the last delivery
	onClose    func(*scripted)
	closesAt   string // the call that closes the out channel; same format as failsAt

	calls     map[string]int
	out       chan Delivery
	delivered int
}

func (s *scripted) call(method string) error {
	s.calls[method]++
	switch fmt.Sprint(method, " ", s.calls[method]) {
	case s.failsAt:
		return errors.New(s.failsAt)
	case s.closesAt:
		close(s.out)
	}
	return nil
}

func (s *scripted) open(_ context.Context, messages int, _ []string) error {
	s.calls, s.out = make(map[string]int), make(chan Delivery, 2*messages)
	return s.call("open")
}

func (s *scripted) Publish(_ context.Context, i int) error {
	numbers, isFaulty := s.deliveries[i]
	if !isFaulty {
		numbers = []int{i}
	}
	for _, number := range numbers {
		s.out <- Delivery{Index: number, At: time.Now()}
	}
	s.delivered++
	return s.call("Publish")
}

func (s *scripted) Nodes(context.Context) ([]Account, error) {
	var n verdict.Node
	if s.calls["Nodes"] > 0 {
		n = s.extraStats
	}
	n.Name, n.Role = "N", verdict.RoleAll
	n.Delivered += s.delivered
	return []Account{{Node: n}}, s.call("Nodes")
}

func (s *scripted) drain(ctx context.Context) error {
	if s.onDrain == nil {
		return nil
	}
	return s.onDrain(ctx)
}

func (s *scripted) Close() error {
	if s.onClose != nil {
		s.onClose(s)
	}
	return s.call("Close")
}

func (s *scripted) Start(ctx context.Context, all []*pb.WakuMessage) error {
	return openAndLoadAll(ctx, s, all)
}

func (s *scripted) load(*batch) error                   { return s.call("load") }
func (s *scripted) keepsMessages() bool                 { return false }
func (s *scripted) Delivered() <-chan Delivery          { return s.out }
func (s *scripted) Flush(context.Context) error         { return s.call("Flush") }
func (s *scripted) Losses() []string                    { return nil }
func (s *scripted) Verify(context.Context) (int, error) { return 0, s.call("Verify") }

// Messages 10 to 13 are the warm-up, and are sent first. Messages 0 to 9 are measured.
func TestEachStepCanInvalidateARun(t *testing.T) {
	cases := map[string]struct {
		target scripted
		want   string
	}{
		"no-fault": {},
		"start":    {scripted{failsAt: "open 1"}, "start: open 1"},

		"warm-up-load":    {scripted{failsAt: "load 1"}, "warm-up: load 1"},
		"warm-up-refused": {scripted{failsAt: "Publish 1"}, "warm-up: after 0 deliveries: message 10 was not accepted"},
		"warm-up-lost":    {scripted{deliveries: map[int][]int{11: nil}}, "warm-up: after 1 deliveries: no delivery for 30s"},
		"warm-up-twice":   {scripted{deliveries: map[int][]int{11: {11, 11}}}, "warm-up: after 2 deliveries: message 11 was delivered twice"},
		"warm-up-late":    {scripted{deliveries: map[int][]int{13: {13, 13}}}, "message 13 was delivered and not published"},
		"warm-up-account": {scripted{failsAt: "Nodes 1"}, "warm-up: Nodes 1"},
		"warm-up-flush":   {scripted{failsAt: "Flush 1"}, "warm-up: Flush 1"},
		"warm-up-unload":  {scripted{failsAt: "load 2"}, "warm-up: load 2"},

		"load":        {scripted{failsAt: "load 3"}, "load 3"},
		"refused":     {scripted{failsAt: "Publish 5"}, "message 0 was not accepted"},
		"lost":        {scripted{deliveries: map[int][]int{3: nil}}, "first missing: 3"},
		"twice":       {scripted{deliveries: map[int][]int{3: {3, 3}}}, "message 3 was delivered twice"},
		"unpublished": {scripted{deliveries: map[int][]int{3: {4}}}, "message 4 was delivered and not published"},
		"publisher-hung": {
			scripted{onDrain: (&selfDeliveries{numPublished: 1}).drain}, "the publisher delivered 0 of its own 1",
		},
		"copies-missing": {scripted{onDrain: (&meshTarget{published: 1}).drain}, "the nodes sent 0 copies of 1 messages"},
		"flush":          {scripted{failsAt: "Flush 2"}, "Flush 2"},
		"unload":         {scripted{failsAt: "load 4"}, "load 4"},

		"account":      {scripted{failsAt: "Nodes 2"}, "Nodes 2"},
		"dropped":      {scripted{extraStats: verdict.Node{Dropped: 1}}, "node N dropped 1"},
		"rejected":     {scripted{extraStats: verdict.Node{Rejected: 1}}, "node N rejected 1"},
		"too-few":      {scripted{extraStats: verdict.Node{Delivered: -1}}, "node N delivered 9 of 10"},
		"too-many":     {scripted{extraStats: verdict.Node{Delivered: 1}}, "node N delivered 11 of 10 messages, so some were delivered twice"},
		"verify":       {scripted{failsAt: "Verify 1"}, "Verify 1"},
		"close":        {scripted{failsAt: "Close 1"}, "Close 1"},
		"again":        {scripted{deliveries: map[int][]int{9: {9, 9}}}, "message 9 was delivered again after the run"},
		"last-account": {scripted{failsAt: "Nodes 3"}, "Nodes 3"},
		"not-stopped":  {scripted{onClose: func(s *scripted) { s.delivered++ }}, "node N changed its counts"},

		"closed-in-close":   {target: scripted{onClose: func(s *scripted) { close(s.out) }}},
		"closed-in-warm-up": {scripted{closesAt: "Publish 1", deliveries: map[int][]int{10: nil}}, errClosedEarly.Error()},
		"closed-in-run":     {scripted{closesAt: "Publish 5", deliveries: map[int][]int{0: nil}}, errClosedEarly.Error()},
		"closed-after-last": {scripted{closesAt: "Publish 14"}, errClosedEarly.Error()},
		"again-and-closed": {
			scripted{closesAt: "Close 1", onClose: func(s *scripted) { s.out <- Delivery{Index: 7} }},
			"message 7 was delivered again after the run",
		},
	}
	o, want := tinyOptions(Micro, "zerocopy"), make(map[string]string)
	for name, c := range cases {
		want[name] = c.want
		o.Arms = append(o.Arms, Arm{
			Series: verdict.Series{Scenario: Micro, Path: name},
			Target: func(NodeOptions) Target { return &c.target },
		})
	}
	synctest.Test(t, func(t *testing.T) { expectReasons(t, o, want) })
}

func TestChannelThatClosesWhileTheDriverWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		target := &scripted{calls: make(map[string]int), out: make(chan Delivery), deliveries: map[int][]int{0: nil}}
		time.AfterFunc(time.Millisecond, func() { close(target.out) })
		if err := newDriver(target, 1, 1).drive(t.Context(), 0, 1); !errors.Is(err, errClosedEarly) {
			t.Errorf("got %v, want %v", err, errClosedEarly)
		}
	})
}
