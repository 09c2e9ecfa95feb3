package bench

import (
	"maps"
	"slices"

	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/verdict"
)

// perDelivery divides the process's costs per message by the number of nodes, each of which delivers it.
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

// sumSites returns the counts of all nodes, summed and ordered by site, or nil if the nodes have no counts.
func sumSites(nodes []Account) (sites []counters.SiteCounts) {
	sums := make(map[string]counters.Counts)
	for _, n := range nodes {
		for _, at := range n.Sites {
			sums[at.Site] = sums[at.Site].Add(at.Counts)
		}
	}
	for _, site := range slices.Sorted(maps.Keys(sums)) {
		sites = append(sites, counters.SiteCounts{Site: site, Counts: sums[site]})
	}
	return sites
}

// sampleCounts returns the counts of a mesh per delivery. They include the work on duplicates,
// whose number depends on timing, and so are samples.
func sampleCounts(nodes []Account, messages int) []verdict.Sample {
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
		for _, at := range sites {
			if n := event.count(at.Counts); n > 0 {
				samples = append(samples, verdict.Sample{Metric: verdict.AtSite(event.metric, at.Site), Value: float64(n) / deliveries})
			}
		}
	}
	return samples
}

// recordMeshCounts adds the nodes of a mesh to the record. Only a line (a chain of nodes) has exact counts. They
// come from its inner nodes, each of which receives a message once and forwards it once, however long the line is.
func (s *session) recordMeshCounts(run *verdict.Run, nodes []Account) {
	if !run.IsLine() {
		for _, n := range nodes {
			run.Nodes = append(run.Nodes, n.Node)
		}
		return
	}
	inner := nodes[1 : len(nodes)-1]
	one := Account{Node: verdict.Node{Name: "node", Role: verdict.RoleAll, Delivered: run.Messages}, Sites: sumSites(inner), Lines: inner[0].Lines}
	s.recordCounts(run, []Account{one}, len(inner)*run.Messages)
}
