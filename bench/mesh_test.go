package bench

import (
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/relay"
	"github.com/msgpath/msgpath/test/locktest"
	"github.com/msgpath/msgpath/verdict"
)

func smallMesh(paths ...string) Options {
	o := DefaultMeshOptions()
	o.Paths, o.Nodes, o.Degree, o.Runs, o.Cold = paths, 6, 5, 1, true
	o.Messages, o.WarmupMacro, o.Profile = 12, 2, Profile{Sizes: []int{500}, Mix: []int{100}}
	return o
}

// The counts of a mesh must match values calculated from its topology. The messages are too small for IDONTWANT, so
// each node forwards a message to every neighbour from which it has not yet received a copy. A "line" is a chain of
// nodes, in which no node receives duplicates.
func TestMesh(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	for network, paths := range map[relay.Network][]string{relay.NetworkMsgpath: {"baseline", PathRaw}, relay.NetworkWaku: {"zerocopy", PathRaw}} {
		o := smallMesh(paths...)
		o.Network = network
		r := mustRun(t, o)
		nodes := float64(o.Nodes)
		for _, run := range r.Runs {
			sample := func(metric string) float64 { return r.Sample(run, metric, 0) }
			copies, receiverShare := sample(verdict.CopiesReceived), (nodes-1)/nodes
			if run.IsLine() && copies != receiverShare ||
				!run.IsLine() && !(copies > 2 && copies <= float64(o.Degree)-receiverShare) {
				t.Errorf("%s: %v copies received per delivery", run.Name(), copies)
			}
			if run.IsWaku() != (network == relay.NetworkWaku) || !run.IsLine() && (len(run.Nodes) != o.Nodes || run.Counted != nil) {
				t.Errorf("on network %v: %+v", network, run)
			}
			if want := sample(verdict.Allocated) / 500; !(want > 0) || sample(verdict.AllocatedPayloads) != want || !(r.Sample(run, verdict.MessageTime, 99) > 0) {
				t.Errorf("%s: %v payloads allocated, want %v; p99 %v", run.Name(), sample(verdict.AllocatedPayloads), want, r.Sample(run, verdict.MessageTime, 99))
			}
			if !counters.Enabled {
				continue
			}
			want := map[string]float64{verdict.DeliveryDecodes: 0, verdict.DeliveryIDHashes: copies + 1/nodes}
			switch path, _, _ := strings.Cut(run.Path, "+"); path {
			case "baseline":
				want = map[string]float64{
					verdict.AtSite(verdict.DeliveryDecodes, "relay.on_recv"): copies, verdict.AtSite(verdict.DeliveryHashes, "relay.on_send"): copies,
					verdict.AtSite(verdict.DeliveryDecodes, "relay.validator"): receiverShare,
				}
			case "zerocopy":
				// Duplicates cost nothing: one node publishes the message, and the others relay its first copy.
				perDelivery := func(metric string) float64 {
					published := locktest.Count(t, verdict.Series{Scenario: Macro, Path: "zerocopy+waku"}, "A", metric)
					relayed := locktest.Count(t, verdict.Series{Scenario: Mesh, Path: "zerocopy+waku+line"}, "", metric)
					return published/nodes + receiverShare*relayed
				}
				want = map[string]float64{verdict.DeliveryDecodes: perDelivery("decodes/msg"), verdict.DeliveryHashes: perDelivery("hashes/msg")}
			}
			for metric, value := range want {
				if got := sample(metric); !(math.Abs(got-value) < 1e-9) {
					t.Errorf("%s: %v %s, want %v", run.Name(), got, metric, value)
				}
			}
		}
		// The expected counts in msgpath.lock come from a shorter chain of nodes, but hold for any length.
		checkCounts(t, r.Only(func(s verdict.Series, _ int) bool { return s.IsLine() }))
	}
}

func TestPublishersRotate(t *testing.T) {
	t.Parallel()
	o := smallMesh("zerocopy")
	target := o.arms()[0].newTarget(o, NodeOptions{Archive: Discard}).(*meshTarget)
	defer target.Close()
	if err := target.Start(t.Context(), generateAll(1, o.Profile, o.Messages, time.Now(), 0)); err != nil {
		t.Fatal(err)
	}
	if err := newDriver(target, o.Messages, 1).drive(t.Context(), 0, o.Messages); err != nil {
		t.Fatal(err)
	}
	for i, m := range target.members {
		if s := m.(*nodeMember).Relay().Stats()[0]; s.Topic != PubsubTopic || int(s.Published) != o.Messages/o.Nodes || s.Mesh != o.Degree {
			t.Errorf("node %d: %+v", i, s)
		}
	}
}

func TestMeshRunIsInvalidIfOneNodeMissesOneMessage(t *testing.T) {
	t.Parallel()
	o := smallMesh("zerocopy")
	arm := o.arms()[0]
	build := arm.newMesh
	var validated atomic.Int64
	arm.newMesh = func(o Options, nodes NodeOptions) Target {
		nodes.Base.Relay.Validators = []relay.Validator{func(context.Context, *message.Envelope) error {
			if validated.Add(1) == int64(o.Nodes*(o.WarmupMacro+3)) { // the last node to get the third measured message
				return relay.ErrIgnore
			}
			return nil
		}}
		return build(o, nodes)
	}
	o.Arms = []Arm{arm}
	r, err := Run(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	if why := r.Runs[0].Unusable; !strings.Contains(why, "first missing: 2") || !strings.Contains(why, "node N") || len(r.Samples)+len(r.Facts) > 0 {
		t.Errorf("the run is invalid because of %q, and has %d samples and %d facts", why, len(r.Samples), len(r.Facts))
	}
}

// The driver must not wait for nodes whose validators block. A later call of Target.Nodes must let them catch up.
func TestHungNodes(t *testing.T) {
	t.Parallel()
	arms, _ := delayedLinkArms()
	for _, arm := range arms[2:4] {
		t.Run(arm.Path, func(t *testing.T) { checkHungNodes(t, arm) })
	}
}

func checkHungNodes(t *testing.T, arm Arm) {
	o := smallMesh()
	o.Nodes, o.Degree = 4, 3
	target := arm.newTarget(o, NodeOptions{Archive: Discard}).(*meshTarget)
	defer target.Close()
	if err := target.Start(t.Context(), generateAll(1, o.Profile, o.Messages, time.Now(), 0)); err != nil {
		t.Fatal(err)
	}
	if err := newDriver(target, o.Messages, 1).drive(t.Context(), 0, o.Messages); err != nil {
		t.Fatal(err)
	}
	if hung, err := target.members[3].awaitAccount(t.Context()); err != nil || hung.Delivered > 0 {
		t.Errorf("the hung node has delivered %d messages: %v", hung.Delivered, err)
	}
	nodes, err := target.Nodes(t.Context())
	if err == nil {
		err = checkNodes(nodes, o.Messages)
	}
	if err != nil {
		t.Error(err)
	}
}

func TestPerDelivery(t *testing.T) {
	t.Parallel()
	got := make(map[string]float64)
	for _, s := range perDelivery([]verdict.Sample{{Metric: verdict.CPUTime, Value: 8}, {Metric: verdict.WallTime, Value: 8}, {Metric: verdict.Allocated, Value: 600}}, 4, 100) {
		got[s.Metric] = s.Value
	}
	if want := map[string]float64{verdict.CPUTime: 2, verdict.WallTime: 8, verdict.Allocated: 150, verdict.AllocatedPayloads: 1.5}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestGoalsApplyToTheDefaultMeshOnly(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		set  func(*Options)
		want []float64
	}{
		"defaults":    {func(*Options) {}, []float64{0.70, 1, 1.1, 1.5}},
		"waku":        {func(o *Options) { o.Network = relay.NetworkWaku }, []float64{0.80, 1, 1.1, 1.5}},
		"1 kB":        {func(o *Options) { o.Profile = smallProfile() }, []float64{0.70}},
		"link":        {func(o *Options) { o.Link = "10ms" }, nil},
		"other sizes": {func(o *Options) { o.Profile = smallOptions().Profile }, nil},
		"other mesh":  {func(o *Options) { o.Degree = 4 }, nil},
		"archive":     {func(o *Options) { o.Archive = defaultArchive }, nil},
		"trees":       {func(o *Options) { o.Routing, o.WarmupMacro = relay.RoutingTrees, o.Nodes }, []float64{0.30, 1.2}},
		"cold trees":  {func(o *Options) { o.Routing = relay.RoutingTrees }, nil},
		"no raw":      {func(o *Options) { o.Paths = []string{"zerocopy"} }, nil},
	} {
		o := DefaultMeshOptions()
		c.set(&o)
		var got []float64
		for _, ratio := range o.MeshRatios() {
			if ratio.HasGoal() {
				got = append(got, ratio.AtMost)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the goals are %v, want %v", name, got, c.want)
		}
	}
}

func TestDeliveryWaitsForALateCommit(t *testing.T) {
	t.Parallel()
	var got []Delivery
	c := commitMatcher{commitFollowsDelivery: true, report: func(d Delivery) { got = append(got, d) }}
	first, second := time.Unix(1, 0), time.Unix(2, 0)
	c.onDelivery(Delivery{Index: 7})
	if len(got) > 0 {
		t.Fatalf("reported before its commit: %v", got)
	}
	c.onCommit(2, first)
	c.onDelivery(Delivery{Index: 8})
	c.onDelivery(Delivery{Index: 9})
	c.onCommit(1, second)
	if want := []Delivery{{Index: 7, Committed: first}, {Index: 8, Committed: first}, {Index: 9, Committed: second}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestMeshHasPlausibleCosts(t *testing.T) {
	r := mustRun(t, smallMesh("zerocopy"))
	for _, run := range r.Runs {
		if cpu, bytes := r.Sample(run, verdict.CPUTime, 0), r.Sample(run, verdict.Allocated, 0); !(cpu > 0 && bytes < 1e9) {
			t.Errorf("%s: %v s of CPU time and %v bytes per delivery", run.Name(), cpu, bytes)
		}
	}
}
