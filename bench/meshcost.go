package bench

import (
	"maps"
	"slices"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/verdict"
)

// perDelivery converts the samples of CPU time, allocations and wire bytes from per message to per delivery, in place.
// A delivery is one message at one node. It also appends a sample of verdict.AllocatedPayloads.
func perDelivery(samples []verdict.Sample, nodes int, meanPayloadBytes float64) []verdict.Sample {
	for i, s := range samples {
		if s.Metric == verdict.CPUTime || s.Metric == verdict.Allocated || s.Metric == verdict.Allocations || s.Metric == verdict.WireBytes {
			samples[i].Value /= float64(nodes)
		}
		if s.Metric == verdict.Allocated && meanPayloadBytes > 0 {
			samples = append(samples,
				verdict.Sample{Metric: verdict.AllocatedPayloads, Value: samples[i].Value / meanPayloadBytes})
		}
	}
	return samples
}

// sumSites sums the nodes' counts (of decodes, hashes and so on) for each call site. The result is ordered by site, and
// is nil if the nodes have no counts.
func sumSites(nodes []Account) (sites []counters.SiteCounts) {
	sums := make(map[string]counters.Counts)
	for _, n := range nodes {
		for _, site := range n.Sites {
			sums[site.Site] = sums[site.Site].Add(site.Counts)
		}
	}
	for _, site := range slices.Sorted(maps.Keys(sums)) {
		sites = append(sites, counters.SiteCounts{Site: site, Counts: sums[site]})
	}
	return sites
}

// countsAsSamples returns a mesh's received copies, decodes and hashes per delivery. It returns them as samples (noisy
// measurements), not exact counts, because they include duplicates, whose number depends on timing.
func countsAsSamples(nodes []Account, messages int) []verdict.Sample {
	deliveries := float64(len(nodes) * messages)
	copies := (len(nodes) - 1) * messages
	for _, n := range nodes {
		copies += n.Duplicates
	}
	samples := []verdict.Sample{{Metric: verdict.CopiesReceived, Value: float64(copies) / deliveries}}
	sites := sumSites(nodes)
	if sites == nil {
		return samples
	}
	for _, event := range []struct {
		metric string
		count  func(counters.Counts) uint64
	}{
		{verdict.DeliveryDecodes, func(c counters.Counts) uint64 { return c.Decodes }},
		{verdict.DeliveryHashes, func(c counters.Counts) uint64 { return c.Hashes }},
		{verdict.DeliveryIDHashes, func(c counters.Counts) uint64 { return c.IDHashes }},
	} {
		samples = append(samples, verdict.Sample{Metric: event.metric, Value: float64(event.count(counters.Total(sites))) / deliveries})
		for _, site := range sites {
			if n := event.count(site.Counts); n > 0 {
				samples = append(samples, verdict.Sample{Metric: verdict.AtSite(event.metric, site.Site), Value: float64(n) / deliveries})
			}
		}
	}
	return samples
}

// recordMeshCounts adds the nodes of a mesh to run. If the nodes form a line (a chain), it instead records one node
// with the mean counts of all nodes but the two ends. These counts are exact, because each such node receives a
// message once and forwards it once, however long the line is. Other meshes have no exact counts.
func (s *session) recordMeshCounts(run *verdict.Run, nodes []Account) {
	if !run.IsLine() {
		for _, n := range nodes {
			run.Nodes = append(run.Nodes, n.Node)
		}
		return
	}
	inner := nodes[1 : len(nodes)-1]
	combined := Account{Node: verdict.Node{Name: "node", Role: verdict.RoleAll, Delivered: run.Messages}, Sites: sumSites(inner), Lines: inner[0].Lines}
	s.recordCounts(run, []Account{combined}, len(inner)*run.Messages)
}
