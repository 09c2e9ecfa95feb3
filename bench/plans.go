package bench

import (
	"fmt"
	"math"
	"runtime"
	"runtime/debug"

	"github.com/msgpath/msgpath/node"
	"github.com/msgpath/msgpath/relay"
	"github.com/msgpath/msgpath/verdict"
)

// A Plan is a list of arms that are interleaved in one session, with the ratios that say what
// the session shows. [Run] takes the options, verdict.JudgeRatios the ratios.
type Plan struct {
	Name    string
	Help    string // one sentence
	Options Options
	Ratios  []verdict.Ratio
}

// Plans returns all plans. A further plan is a further entry.
func Plans() []Plan {
	return []Plan{
		newPlan("limits", "Compare the message path with bare gossipsub and with hashing alone.", limits),
		newPlan("scale", "Measure how the cost of a message grows with messages, sizes, window, topics, peers and CPUs.", scale),
		newPlan("transport", "Compare transport, gossipsub and garbage collector options with their defaults.", transport),
		newPlan("light", "Measure what light clients cost the node that pushes messages to them; +server-only leaves out what the clients allocate.", lightPeers),
		newPlan("peers", "Compare this project's node with a plain reference relay on go-libp2p-pubsub and SQLite.", byHandPeers),
		meshGoalsPlan(),
	}
}

func newPlan(name, help string, list func() ([]Arm, []verdict.Ratio)) Plan {
	p := Plan{Name: name, Help: help, Options: DefaultOptions()}
	p.Options.Runs = 10
	p.Options.Arms, p.Ratios = list()
	return p
}

// against returns the ratios of arms to the first of them.
func against(first Arm, others []Arm, metrics ...string) (ratios []verdict.Ratio) {
	for _, a := range others {
		for _, metric := range metrics {
			ratios = append(ratios, verdict.Ratio{Name: a.Path + " / " + first.Path, Metric: metric, Of: a.Series, By: first.Series})
		}
	}
	return ratios
}

// limits compares this project's node with its bounds: bare gossipsub in macro, and hashing
// alone in micro. A ratio of 1 would mean that the node adds nothing to the bound. The ratios of micro
// and of the archive on disk have no goal: they mostly measure SQLite and the benchmark's own buffers.
func limits() ([]Arm, []verdict.Ratio) {
	raw := verdict.Series{Scenario: Macro, Path: PathRaw}
	cheap := verdict.Series{Scenario: Macro, Path: "raw+cheap-id"}
	hash := verdict.Series{Scenario: Micro, Path: "hash-alone"}
	buffered := verdict.Series{Scenario: Micro, Path: "hash-alone+new-buffers"}
	arms := []Arm{
		{Series: raw, Target: NewRaw},
		{Series: hash, Target: newHashAlone},
		{Series: buffered, Target: func(o NodeOptions) Target { return &hashAlone{options: o, newBuffers: true} }},
		{Series: cheap, Target: func(o NodeOptions) Target { return &gossipOnly{options: o, cheapID: true} }},
	}
	of := func(scenario string, path relay.Path, name, archive string) verdict.Series {
		a := nodeArm(scenario, path.String()+name, path, nil)
		a.Archive = archive
		arms = append(arms, a)
		return a.Series
	}
	unstored := of(Macro, relay.PathZerocopy, "+no-archive", Discard)
	microUnstored := of(Micro, relay.PathZerocopy, "+no-archive", Discard)
	return arms, []verdict.Ratio{
		{Name: "raw / zerocopy, no archive", Metric: verdict.CPUTime, Of: raw, By: unstored, AtLeast: 0.95},
		{Name: "raw, cheap id / zerocopy", Metric: verdict.CPUTime, Of: cheap, By: unstored, AtLeast: 0.80},
		{Name: "raw / zerocopy, in memory", Metric: verdict.CPUTime, Of: raw, By: of(Macro, relay.PathZerocopy, "", DefaultArchive), AtLeast: 0.80},
		{Name: "raw / zerocopy, on disk", Metric: verdict.CPUTime, Of: raw, By: of(Macro, relay.PathZerocopy, "+disk", Disk)},
		{Name: "zerocopy / baseline, no archive", Metric: verdict.LiveHeap, Of: unstored, By: of(Macro, relay.PathBaseline, "+no-archive", Discard), AtMost: 1.01},
		{Name: "hashing / micro, no archive", Metric: verdict.CPUTime, Of: hash, By: microUnstored},
		{Name: "hashing / micro, --archive memory", Metric: verdict.CPUTime, Of: hash, By: of(Micro, relay.PathZerocopy, "+memory", "memory")},
		{Name: "hashing / micro, in memory", Metric: verdict.CPUTime, Of: hash, By: of(Micro, relay.PathZerocopy, "", DefaultArchive)},
		{Name: "hashing / hashing in new buffers", Metric: verdict.CPUTime, Of: hash, By: buffered},
		{Name: "hashing in new buffers / micro, no archive", Metric: verdict.CPUTime, Of: buffered, By: microUnstored},
	}
}

// processors is the group of arms that differ in GOMAXPROCS.
const processors = "processors"

// scale varies one thing at a time over macro zerocopy, and compares each value with the
// first.
func scale() (arms []Arm, ratios []verdict.Ratio) {
	for _, varied := range []struct {
		name   string
		values []int
		set    func(a *Arm, n *NodeOptions, value int)
	}{
		{"messages", []int{1000, 3000, 10_000}, func(a *Arm, _ *NodeOptions, x int) { a.Messages = x }},
		{"payload-bytes", []int{1000, 10_000, 50_000, 150_000}, func(a *Arm, _ *NodeOptions, x int) {
			a.Profile = Profile{Sizes: []int{x}, Mix: []int{100}}
		}},
		{"window", []int{1, 8, 32, 128}, func(a *Arm, _ *NodeOptions, x int) { a.Window = x }},
		{"topics", []int{1, 8, 64}, func(_ *Arm, n *NodeOptions, x int) { n.Topics = x }},
		{"peers", []int{1, 4, 16}, func(_ *Arm, n *NodeOptions, x int) { n.Peers = x }},
		{processors, []int{1, 2}, func(a *Arm, _ *NodeOptions, x int) {
			a.Process = func() func() {
				before := runtime.GOMAXPROCS(x)
				return func() { runtime.GOMAXPROCS(before) }
			}
		}},
	} {
		first := len(arms)
		for _, x := range varied.values {
			a := nodeArm(Macro, fmt.Sprintf("%s=%d", varied.name, x), relay.PathZerocopy, func(n *NodeOptions) { varied.set(new(Arm), n, x) })
			varied.set(&a, new(NodeOptions), x)
			a.group = varied.name
			arms = append(arms, a)
		}
		ratios = append(ratios, against(arms[first], arms[first+1:], verdict.CPUTime, verdict.Allocated)...)
	}
	return arms, ratios
}

// transport changes one option at a time of macro zerocopy without an archive. What the
// second arm shows, which changes nothing, is noise.
func transport() ([]Arm, []verdict.Ratio) {
	with := func(name string, set func(*node.Options)) Arm {
		a := nodeArm(Macro, name, relay.PathZerocopy, func(n *NodeOptions) { set(&n.Base) })
		a.Archive = Discard
		return a
	}
	collector := func(name string, percent int, limit int64) Arm { // percent as GOGC has it, -1 for off
		a := with(name, func(*node.Options) {})
		a.Process = func() func() {
			oldPercent, oldLimit := debug.SetGCPercent(percent), debug.SetMemoryLimit(limit)
			return func() {
				debug.SetGCPercent(oldPercent)
				debug.SetMemoryLimit(oldLimit)
			}
		}
		return a
	}
	arms := []Arm{
		with("defaults", func(*node.Options) {}),
		with("defaults-again", func(*node.Options) {}),
		with("security=noise,tls", func(o *node.Options) { o.Security = []string{node.SecurityNoise, node.SecurityTLS} }),
		with("transport=quic", func(o *node.Options) { o.Listen = []string{"/ip4/127.0.0.1/udp/0/quic-v1"} }),
		with("muxer-window=1MiB", func(o *node.Options) { o.MuxerWindow = 1 << 20 }),
		with("muxer-window=16MiB", func(o *node.Options) { o.MuxerWindow = node.MaxMuxerWindow }),
		with("idontwant=1KiB", func(o *node.Options) { o.Relay.IDontWantThreshold = 1 << 10 }),
		with("idontwant=64KiB", func(o *node.Options) { o.Relay.IDontWantThreshold = 64 << 10 }),
		with("idontwant=off", func(o *node.Options) { o.Relay.IDontWantThreshold = relay.IDontWantOff }),
		with("outbound-queue=256", func(o *node.Options) { o.Relay.OutboundQueue = 256 }),
		with("outbound-queue=8192", func(o *node.Options) { o.Relay.OutboundQueue = 8192 }),
		with("validate-queue=64", func(o *node.Options) { o.Relay.ValidateQueue = 64 }),
		with("validate-workers=one", func(o *node.Options) { o.Relay.ValidateWorkers = 1 }),
		with("validate-workers=four-a-core", func(o *node.Options) { o.Relay.ValidateWorkers = 4 * runtime.NumCPU() }),
		with("validator=own-goroutine", func(o *node.Options) { o.Relay.ValidateInline = relay.InlineNever }),
		collector("gogc=50", 50, math.MaxInt64),
		collector("gogc=200", 200, math.MaxInt64),
		collector("gogc=400", 400, math.MaxInt64),
		collector("memory-limit=512MiB", 100, 512<<20),
		collector("memory-limit=1GiB,gogc=off", -1, 1<<30),
	}
	return arms, against(arms[0], arms[1:], verdict.CPUTime, verdict.WallTime, verdict.PeakHeap)
}

// lightPeers measures each number of light peers twice. All run in the server's process, so the
// server's share is what remains with clients that read every push into one buffer.
func lightPeers() (arms []Arm, _ []verdict.Ratio) {
	for _, peers := range []int{0, 1, 5, 20} {
		name := fmt.Sprintf("light-peers=%d", peers)
		arms = append(arms, nodeArm(Macro, name, relay.PathZerocopy, func(n *NodeOptions) { n.LightPeers = peers }))
		if peers > 0 {
			arms = append(arms, nodeArm(Macro, name+"+server-only", relay.PathZerocopy, func(n *NodeOptions) { n.LightPeers, n.serverShare = peers, true }))
		}
	}
	return arms, against(arms[0], arms[1:], verdict.CPUTime, verdict.Allocated)
}

func byHandPeers() ([]Arm, []verdict.Ratio) {
	arms := []Arm{
		{Series: verdict.Series{Scenario: Macro, Path: "by-hand"}, Target: newByHand, Archive: Disk},
		nodeArm(Macro, "zerocopy", relay.PathZerocopy, nil),
		{Series: verdict.Series{Scenario: Macro, Path: PathRaw}, Target: NewRaw},
	}
	arms[1].Archive = Disk
	return arms, against(arms[0], arms[1:], verdict.CPUTime, verdict.WallTime, verdict.Allocations)
}
