package bench

import (
	"slices"

	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/relay"
	"github.com/msgpath/msgpath/verdict"
)

// MeshGoals names the plan that checks all goals of the mesh.
const MeshGoals = "mesh-goals"

const lastNodeP99 = verdict.MessageTime + " p99"

// smallProfile is the workload of the goal for small messages.
func smallProfile() Profile { return Profile{Sizes: []int{1000}, Mix: []int{100}} }

// meshGoals returns the goals of zerocopy in the default mesh. The suffix names the two series.
func meshGoals(suffix string, network relay.Network, p Profile) []verdict.Ratio {
	ours := verdict.Series{Scenario: Mesh, Path: relay.PathZerocopy.String() + suffix}
	raw := verdict.Series{Scenario: Mesh, Path: PathRaw + suffix}
	toRaw := func(metric string, most float64) verdict.Ratio {
		return verdict.Ratio{Name: ours.Path + " / " + raw.Path, Metric: metric, Of: ours, By: raw, AtMost: most}
	}
	own := func(of verdict.Series, metric string, most float64) verdict.Ratio {
		return verdict.Ratio{Name: of.Path, Metric: metric, Of: of, AtMost: most}
	}
	cpu := 0.70
	if network == relay.NetworkWaku {
		cpu = 0.80
	}
	switch p.String() {
	case smallProfile().String():
		return []verdict.Ratio{toRaw(verdict.CPUTime, cpu)}
	case DefaultProfile().String():
		return []verdict.Ratio{
			toRaw(verdict.CPUTime, cpu), toRaw(lastNodeP99, 1),
			own(raw, verdict.DeliveryIDHashes, 0), own(ours, verdict.DeliveryIDHashes, 1.1),
			own(raw, verdict.AllocatedPayloads, 0), own(ours, verdict.AllocatedPayloads, 1.5),
		}
	}
	return nil
}

// MeshRatios returns the ratio of each path's mesh to that of bare gossipsub, and the goals that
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
	ratios := against(meshes[raw], others, verdict.CPUTime, verdict.Allocated, verdict.MessageTime+" p50", lastNodeP99)
	if o.Link != "" {
		return append(ratios, against(meshes[raw], others, verdict.WireBytes)...)
	}
	standard := o.Nodes == DefaultNodes && o.Degree == DefaultDegree && o.Archive == Discard && o.Window == 1 && o.Rate == 0 && o.Corpus == nil
	if standard && (o.Network == relay.NetworkWaku || o.Hash == message.Blake3) && find(relay.PathZerocopy.String()) >= 0 {
		return append(ratios, meshGoals(suffix, o.Network, o.Profile)...)
	}
	return ratios
}

// meshGoalsPlan measures all goals of the mesh in one session.
func meshGoalsPlan() Plan {
	p := Plan{Name: MeshGoals, Help: "Check zerocopy against its goals in a mesh: on both networks, and with 1 kB messages.", Options: DefaultMeshOptions()}
	p.Options.Runs, p.Options.Messages = 10, 200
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
			a := meshArm(path, c.suffix)
			a.waku, a.Profile, a.group = c.network == relay.NetworkWaku, c.profile, c.suffix
			arms = append(arms, a)
		}
		p.Options.Arms = append(p.Options.Arms, arms...)
		p.Ratios = slices.Concat(p.Ratios, meshGoals(c.suffix, c.network, c.profile),
			against(arms[1], arms[2:], verdict.CPUTime), against(arms[2], arms[:1], verdict.CPUTime))
	}
	return p
}
