package bench

import (
	"slices"
	"strings"

	"github.com/msgpath/msgpath/bench/internal/topology"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/relay"
	"github.com/msgpath/msgpath/verdict"
)

// MeshGoals names the [Plan] that checks all performance goals of the scenario mesh. A goal is a verdict.Ratio with a
// bound, such as "zerocopy takes at most 0.70 times the CPU time of raw". zerocopy is this project's node on
// relay.PathZerocopy, and raw is bare gossipsub.
const MeshGoals = "mesh-goals"

// lastNodeP99 is the metric for the 99th percentile of the time that a message takes to reach the last node.
const lastNodeP99 = verdict.MessageTime + " p99"

// smallProfile is the workload of the goal for small messages.
func smallProfile() Profile { return Profile{Sizes: []int{1000}, Mix: []int{100}} }

// meshGoals returns the goals of zerocopy in the default mesh, or nil if the profile p has none. suffix is added to the
// names "zerocopy" and "raw". A ratio whose atMost is 0 is reported, but has no bound.
func meshGoals(suffix string, network relay.Network, p Profile) []verdict.Ratio {
	zerocopy := verdict.Series{Scenario: Mesh, Path: relay.PathZerocopy.String() + suffix}
	raw := verdict.Series{Scenario: Mesh, Path: PathRaw + suffix}
	toRaw := func(metric string, atMost float64) verdict.Ratio {
		return verdict.Ratio{Name: zerocopy.Path + " / " + raw.Path, Metric: metric, Of: zerocopy, By: raw, AtMost: atMost}
	}
	absolute := func(of verdict.Series, metric string, atMost float64) verdict.Ratio {
		return verdict.Ratio{Name: of.Path, Metric: metric, Of: of, AtMost: atMost}
	}
	maxCPURatio := 0.70
	if network == relay.NetworkWaku {
		maxCPURatio = 0.80
	}
	switch p.String() {
	case smallProfile().String():
		return []verdict.Ratio{toRaw(verdict.CPUTime, maxCPURatio)}
	case DefaultProfile().String():
		return []verdict.Ratio{
			toRaw(verdict.CPUTime, maxCPURatio), toRaw(lastNodeP99, 1),
			absolute(raw, verdict.DeliveryIDHashes, 0), absolute(zerocopy, verdict.DeliveryIDHashes, 1.1),
			absolute(raw, verdict.AllocatedPayloads, 0), absolute(zerocopy, verdict.AllocatedPayloads, 1.5),
		}
	}
	return nil
}

// The Options.Link and Options.Rate with which delayedLinkArms measures latency.
const (
	goalLink = "20-50ms"
	goalRate = 20
)

// treesRatio returns the goal that metric in the series "of" is at most atMost times that in the series "by". If by is
// the zero Series, atMost bounds the metric itself. An atMost of 0 sets no bound. "trees" stands for
// relay.RoutingTrees, which forwards each publisher's messages along a tree instead of to all mesh peers.
func treesRatio(of, by verdict.Series, metric string, atMost float64) verdict.Ratio {
	name := strings.TrimPrefix(of.Path, relay.PathZerocopy.String()+"+")
	if by.Path != "" {
		name += " / " + by.Path
	}
	return verdict.Ratio{Name: name, Metric: metric, Of: of, By: by, AtMost: atMost}
}

// treesGoals returns the goals of zerocopy with trees in the default mesh on loopback, or nil unless p is the default
// profile. Small messages have no goals, because half of the time for such a message is spent in gossipsub and the
// transport.
func treesGoals(trees, raw verdict.Series, p Profile) []verdict.Ratio {
	if p.String() != DefaultProfile().String() {
		return nil
	}
	return []verdict.Ratio{
		treesRatio(trees, raw, verdict.CPUTime, 0.30),
		treesRatio(raw, verdict.Series{}, verdict.CopiesReceived, 0), treesRatio(trees, verdict.Series{}, verdict.CopiesReceived, 1.2),
	}
}

// MeshRatios returns the ratios of each mesh [Arm] (a variant to compare) to the mesh arm of bare gossipsub, and the
// goals that apply to o. There are goals only for the default mesh on loopback, with the archive [Discard].
func (o Options) MeshRatios() []verdict.Ratio {
	suffix := networkSuffix(o.Network)
	meshes := slices.DeleteFunc(slices.Clone(o.arms()), func(a Arm) bool { return a.Scenario != Mesh || a.IsLine() })
	find := func(path string) int {
		return slices.IndexFunc(meshes, func(a Arm) bool { return a.Path == path+suffix })
	}
	rawIndex := find(PathRaw)
	if rawIndex < 0 {
		return nil
	}
	others := slices.Concat(meshes[:rawIndex], meshes[rawIndex+1:])
	ratios := ratiosTo(meshes[rawIndex], others,
		verdict.CPUTime, verdict.Allocated, verdict.MessageTime+" p50", lastNodeP99)
	if o.Link != "" {
		return append(ratios, ratiosTo(meshes[rawIndex], others, verdict.WireBytes)...)
	}
	isDefaultMesh := o.Nodes == defaultNodes && o.Degree == defaultDegree && o.Archive == Discard &&
		o.Window == 1 && o.Rate == 0 && o.Corpus == nil
	treesIndex := find(relay.PathZerocopy.String() + treesSuffix)
	// The nodes learn each publisher's tree from its messages. With fewer warm-up messages than nodes, some trees would
	// be learned during the measurement.
	if isDefaultMesh && o.Hash == message.Blake3 && treesIndex >= 0 && o.WarmupMacro >= o.Nodes {
		return append(ratios, treesGoals(meshes[treesIndex].Series, meshes[rawIndex].Series, o.Profile)...)
	}
	if isDefaultMesh && (o.Network == relay.NetworkWaku || o.Hash == message.Blake3) &&
		find(relay.PathZerocopy.String()) >= 0 {
		return append(ratios, meshGoals(suffix, o.Network, o.Profile)...)
	}
	return ratios
}

// meshGoalsPlan returns the plan that measures all goals of the mesh in one call of Run.
func meshGoalsPlan() Plan {
	p := Plan{Name: MeshGoals, Help: "Check zerocopy and trees against their goals in a mesh: on both networks, with 1 kB messages and on slow links.", Options: DefaultMeshOptions()}
	p.Options.Runs = 10
	p.Options.Messages = 200
	p.Options.WarmupMacro = 2 * defaultNodes
	for _, c := range []struct {
		suffix  string
		network relay.Network
		profile Profile
	}{
		{verdict.WakuSuffix, relay.NetworkWaku, DefaultProfile()},
		{"", relay.NetworkMsgpath, DefaultProfile()},
		{"+1kB", relay.NetworkMsgpath, smallProfile()},
	} {
		var arms []Arm
		for _, path := range []string{relay.PathZerocopy.String(), PathRaw, rawTuned} {
			arms = append(arms, meshArm(path, c.suffix))
		}
		// arms[0] is zerocopy, arms[1] is raw and arms[2] is rawTuned: raw with two of zerocopy's settings.
		p.Ratios = slices.Concat(p.Ratios, meshGoals(c.suffix, c.network, c.profile),
			ratiosTo(arms[1], arms[2:], verdict.CPUTime), ratiosTo(arms[2], arms[:1], verdict.CPUTime))
		if c.network != relay.NetworkWaku {
			trees := treesArm(relay.PathZerocopy.String(), c.suffix, nil)
			lowerBound := oneCopyArm(c.suffix)
			treesToRaw := treesGoals(trees.Series, arms[1].Series, c.profile)
			if treesToRaw == nil {
				treesToRaw = []verdict.Ratio{treesRatio(trees.Series, arms[1].Series, verdict.CPUTime, 0)}
			}
			p.Ratios = slices.Concat(p.Ratios, treesToRaw,
				ratiosTo(arms[1], []Arm{lowerBound}, verdict.CPUTime),
				[]verdict.Ratio{treesRatio(trees.Series, lowerBound.Series, verdict.CPUTime, 0)})
			arms = append(arms, trees, lowerBound)
		}
		for _, a := range arms {
			a.onWaku = c.network == relay.NetworkWaku
			a.profile = c.profile
			a.group = c.suffix
			p.Options.Arms = append(p.Options.Arms, a)
		}
	}
	arms, ratios := delayedLinkArms()
	p.Options.Arms = append(p.Options.Arms, arms...)
	p.Ratios = append(p.Ratios, ratios...)
	return p
}

// oneCopyArm returns the arm that gives a lower bound for the cost of a mesh: each node receives each message once.
func oneCopyArm(suffix string) Arm {
	return Arm{Series: verdict.Series{Scenario: Mesh, Path: "one-copy" + suffix}, newMesh: func(o Options, nodes NodeOptions) Target {
		return &oneCopyTarget{options: nodes, topology: topology.Regular(o.Nodes, o.Degree, o.Seed)}
	}}
}

// delayedLinkArms returns the mesh arms with delayed links, and their goals. No goal checks for lost messages or
// penalised peers, because either makes the run invalid.
func delayedLinkArms() ([]Arm, []verdict.Ratio) {
	var arms []Arm
	addPair := func(suffix string, set func(Options, *meshTarget)) (raw, trees Arm) {
		raw = meshArm(PathRaw, suffix)
		trees = treesArm(relay.PathZerocopy.String(), suffix, set)
		// Set RoutingTrees for raw too. On bare gossipsub, that option only enlarges the stream multiplexer's window,
		// and the two arms need the same window for their latencies to be comparable.
		raw.newMesh = treesArm(PathRaw, "", set).newMesh
		arms = append(arms, raw, trees)
		return raw, trees
	}
	raw, trees := addPair("+link", nil)
	// In a hung mesh, up to two nodes do not publish, and block in their validators during the measurement.
	rawHung, hung := addPair("+hung", func(o Options, t *meshTarget) {
		t.publishers -= min(2, o.Nodes/4)
		t.hang = &hang{firstNode: t.publishers, measuredMessages: o.Messages}
	})
	// In mixed, every second node is bare gossipsub that scores its peers. In rawMixed, all nodes are of that kind.
	rawMixed, mixed := addPair("+mixed", func(_ Options, t *meshTarget) { t.mixed = true })
	for i := range arms {
		arms[i].link = goalLink
		arms[i].rate = goalRate
		arms[i].messages = 5 * goalRate
		arms[i].group = goalLink
	}
	return arms, []verdict.Ratio{
		treesRatio(trees.Series, raw.Series, verdict.CPUTime, 0),
		treesRatio(trees.Series, raw.Series, verdict.WireBytes, 0.25),
		treesRatio(trees.Series, raw.Series, verdict.MessageTime+" p50", 1.05),
		treesRatio(trees.Series, raw.Series, lastNodeP99, 1.25),
		treesRatio(rawHung.Series, verdict.Series{}, lastNodeP99, 0),
		treesRatio(hung.Series, verdict.Series{}, lastNodeP99, 0.6), // seconds
		treesRatio(rawMixed.Series, verdict.Series{}, verdict.CopiesReceived, 0),
		treesRatio(mixed.Series, verdict.Series{}, verdict.CopiesReceived, 0),
	}
}
