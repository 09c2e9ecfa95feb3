package bench

import (
	"slices"
	"strings"

	"github.com/msgpath/msgpath/bench/internal/topology"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/relay"
	"github.com/msgpath/msgpath/verdict"
)

// MeshGoals names the plan that checks all goals of the mesh.
const MeshGoals = "mesh-goals"

const lastNodeP99 = verdict.MessageTime + " p99"

// smallProfile is the workload of the goal for small messages.
func smallProfile() Profile { return Profile{Sizes: []int{1000}, Mix: []int{100}} }

// meshGoals returns the goals of zerocopy in the default mesh. suffix is added to the paths zerocopy and raw.
func meshGoals(suffix string, network relay.Network, p Profile) []verdict.Ratio {
	ours := verdict.Series{Scenario: Mesh, Path: relay.PathZerocopy.String() + suffix}
	raw := verdict.Series{Scenario: Mesh, Path: PathRaw + suffix}
	toRaw := func(metric string, atMost float64) verdict.Ratio {
		return verdict.Ratio{Name: ours.Path + " / " + raw.Path, Metric: metric, Of: ours, By: raw, AtMost: atMost}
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
			absolute(raw, verdict.DeliveryIDHashes, 0), absolute(ours, verdict.DeliveryIDHashes, 1.1),
			absolute(raw, verdict.AllocatedPayloads, 0), absolute(ours, verdict.AllocatedPayloads, 1.5),
		}
	}
	return nil
}

// The Options.Link and Options.Rate with which treesOnLinks measures latency.
const (
	goalLink = "20-50ms"
	goalRate = 20
)

// treesRatio returns a verdict.Ratio for the goals of trees (relay.RoutingTrees). A zero by means no denominator.
func treesRatio(of, by verdict.Series, metric string, atMost float64) verdict.Ratio {
	name := strings.TrimPrefix(of.Path, relay.PathZerocopy.String()+"+")
	if by.Path != "" {
		name += " / " + by.Path
	}
	return verdict.Ratio{Name: name, Metric: metric, Of: of, By: by, AtMost: atMost}
}

// treesGoals returns the goals of trees on zerocopy in the default mesh on loopback. Small messages have
// none, because gossipsub and the transport take half of their time.
func treesGoals(ours, raw verdict.Series, p Profile) []verdict.Ratio {
	if p.String() != DefaultProfile().String() {
		return nil
	}
	return []verdict.Ratio{
		treesRatio(ours, raw, verdict.CPUTime, 0.30),
		treesRatio(raw, verdict.Series{}, verdict.CopiesReceived, 0), treesRatio(ours, verdict.Series{}, verdict.CopiesReceived, 1.2),
	}
}

// MeshRatios returns the ratios of each path's mesh to the mesh of bare gossipsub, and the goals that
// apply to the options. There are goals only for the default mesh on loopback, without an archive.
func (o Options) MeshRatios() []verdict.Ratio {
	suffix := networkSuffix(o.Network)
	meshes := slices.DeleteFunc(slices.Clone(o.arms()), func(a Arm) bool { return a.Scenario != Mesh || a.IsLine() })
	find := func(path string) int {
		return slices.IndexFunc(meshes, func(a Arm) bool { return a.Path == path+suffix })
	}
	raw := find(PathRaw)
	if raw < 0 {
		return nil
	}
	others := slices.Concat(meshes[:raw], meshes[raw+1:])
	ratios := ratiosTo(meshes[raw], others, verdict.CPUTime, verdict.Allocated, verdict.MessageTime+" p50", lastNodeP99)
	if o.Link != "" {
		return append(ratios, ratiosTo(meshes[raw], others, verdict.WireBytes)...)
	}
	isDefaultMesh := o.Nodes == DefaultNodes && o.Degree == DefaultDegree && o.Archive == Discard &&
		o.Window == 1 && o.Rate == 0 && o.Corpus == nil
	trees := find(relay.PathZerocopy.String() + treesSuffix)
	if isDefaultMesh && o.Hash == message.Blake3 && trees >= 0 && o.WarmupMacro >= o.Nodes {
		return append(ratios, treesGoals(meshes[trees].Series, meshes[raw].Series, o.Profile)...)
	}
	if isDefaultMesh && (o.Network == relay.NetworkWaku || o.Hash == message.Blake3) &&
		find(relay.PathZerocopy.String()) >= 0 {
		return append(ratios, meshGoals(suffix, o.Network, o.Profile)...)
	}
	return ratios
}

// meshGoalsPlan returns the plan that measures all goals of the mesh in one session.
func meshGoalsPlan() Plan {
	p := Plan{Name: MeshGoals, Help: "Check zerocopy and trees against their goals in a mesh: on both networks, with 1 kB messages and on slow links.", Options: DefaultMeshOptions()}
	p.Options.Runs = 10
	p.Options.Messages = 200
	p.Options.WarmupMacro = 2 * DefaultNodes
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
		p.Ratios = slices.Concat(p.Ratios, meshGoals(c.suffix, c.network, c.profile),
			ratiosTo(arms[1], arms[2:], verdict.CPUTime), ratiosTo(arms[2], arms[:1], verdict.CPUTime))
		if c.network != relay.NetworkWaku {
			trees, lowerBound := treesArm(relay.PathZerocopy.String(), c.suffix, nil), oneCopyArm(c.suffix)
			toRaw := treesGoals(trees.Series, arms[1].Series, c.profile)
			if toRaw == nil {
				toRaw = []verdict.Ratio{treesRatio(trees.Series, arms[1].Series, verdict.CPUTime, 0)}
			}
			p.Ratios = slices.Concat(p.Ratios, toRaw,
				ratiosTo(arms[1], []Arm{lowerBound}, verdict.CPUTime),
				[]verdict.Ratio{treesRatio(trees.Series, lowerBound.Series, verdict.CPUTime, 0)})
			arms = append(arms, trees, lowerBound)
		}
		for _, a := range arms {
			a.onWaku = c.network == relay.NetworkWaku
			a.Profile = c.profile
			a.group = c.suffix
			p.Options.Arms = append(p.Options.Arms, a)
		}
	}
	arms, ratios := treesOnLinks()
	p.Options.Arms = append(p.Options.Arms, arms...)
	p.Ratios = append(p.Ratios, ratios...)
	return p
}

func oneCopyArm(suffix string) Arm {
	return Arm{Series: verdict.Series{Scenario: Mesh, Path: "one-copy" + suffix}, newMesh: func(o Options, nodes NodeOptions) Target {
		return &oneCopy{options: nodes, topology: topology.Regular(o.Nodes, o.Degree, o.Seed)}
	}}
}

// treesOnLinks returns the mesh arms with delayed links, and their goals. No goal checks for lost messages or
// penalised peers, because either makes the run invalid.
func treesOnLinks() ([]Arm, []verdict.Ratio) {
	var arms []Arm
	pair := func(suffix string, set func(Options, *meshTarget)) (raw, trees Arm) {
		raw, trees = meshArm(PathRaw, suffix), treesArm(relay.PathZerocopy.String(), suffix, set)
		// For bare gossipsub, RoutingTrees only enlarges the stream window, which keeps the latencies comparable.
		raw.newMesh = treesArm(PathRaw, "", set).newMesh
		arms = append(arms, raw, trees)
		return raw, trees
	}
	raw, trees := pair("+link", nil)
	rawHung, hung := pair("+hung", func(o Options, t *meshTarget) {
		t.publishers -= min(2, o.Nodes/4)
		t.hang = &hang{firstNode: t.publishers, measuredMessages: o.Messages}
	})
	rawMixed, mixed := pair("+mixed", func(_ Options, t *meshTarget) { t.mixed = true })
	for i := range arms {
		arms[i].link, arms[i].rate = goalLink, goalRate
		arms[i].Messages = 5 * goalRate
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
