package verdict

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/msgpath/msgpath/internal/judge/format"
)

// nodeOfSchema2 is a node with its counts for a whole run, nil where it did not count.
type nodeOfSchema2 struct {
	Node
	Sites []struct {
		Site                    string
		Decodes, DecodedBytes   float64
		Hashes, HashedBytes     float64
		IDHashes, IDHashedBytes float64
		Encodes, EncodedBytes   float64
		Copies, CopiedBytes     float64
	}
	Lines []struct {
		Site, Event string
		At          []string
	}
}

// readSchema2 reads a result of schema version 2, so that it can be compared with a newer one. Distributions of
// latencies and the heap's curve are left out.
func readSchema2(text []byte) (r Record, err error) {
	var doc struct {
		MeasuredAt  time.Time
		Environment struct {
			Counting          bool
			Sites, Tags       []string
			Go, GOOS, GOARCH  string
			CPU, Commit       string
			GOGC, GOMEMLIMIT  string
			Cores, GOMAXPROCS int
			Load1             float64
		}
		Settings struct {
			Messages, Window, FilterPeers int
			Seed                          uint64
			Profile, Hash, Archive        string
			Cold                          bool
		}
		Runs []struct {
			Scenario, Path                                         string
			Messages, ViewsChecked                                 int
			WallNanos, CPUNanos, NanosPerP50, NanosPerP99          float64
			LatencyP50, LatencyP99                                 *float64
			LiveDelta, PeakHeap, AllocBytes, Allocs, GCCollections float64
			Verified                                               bool
			Nodes                                                  []nodeOfSchema2
		}
		Invalid     []struct{ Scenario, Path, Reason string }
		Limitations []string
	}
	if err := json.Unmarshal(text, &doc); err != nil {
		return r, err
	}
	env, set := doc.Environment, doc.Settings
	r = Record{
		Kind: Kind, SchemaVersion: SchemaVersion, MeasuredAt: doc.MeasuredAt, Limitations: doc.Limitations, Sites: env.Sites,
		Environment: map[string]string{
			"go": env.Go, "goos": env.GOOS, "goarch": env.GOARCH, "cpu": env.CPU, "tags": strings.Join(env.Tags, ","),
			"cores": strconv.Itoa(env.Cores), "gomaxprocs": strconv.Itoa(env.GOMAXPROCS), "load": fmt.Sprint(env.Load1),
			"gogc": env.GOGC, "gomemlimit": env.GOMEMLIMIT, "commit": env.Commit,
		},
		Settings: map[string]string{
			"workload": fmt.Sprintf("seed %d, profile %s, hash %s, archive %s", set.Seed, set.Profile, set.Hash, set.Archive),
			"messages": strconv.Itoa(set.Messages), "profile": set.Profile, "seed": fmt.Sprint(set.Seed),
			"hash": set.Hash, "archive": set.Archive, "window": strconv.Itoa(set.Window), "cold": strconv.FormatBool(set.Cold),
		},
	}
	if set.Messages%100 != 0 { // with another number of messages, the mix of sizes differs
		r.Settings["workload"] = strings.Replace(r.Settings["workload"], ", hash ", fmt.Sprintf(", %d messages, hash ", set.Messages), 1)
	}
	if set.FilterPeers > 0 {
		r.Settings["light peers"] = strconv.Itoa(set.FilterPeers)
	}

	hasLines := make(map[Place]bool)
	for _, old := range doc.Runs {
		series, number := seriesOf(old.Scenario, old.Path)
		run := Run{Series: series, Number: number, Format: string(format.Bench), Messages: old.Messages, SharedRead: old.ViewsChecked}
		messages := float64(old.Messages)
		if messages < 1 {
			return r, fmt.Errorf("%s, path %s, has %v messages", old.Scenario, old.Path, messages)
		}
		if !old.Verified {
			run.Unusable = "its messages were not verified"
		}
		if env.Counting && !slices.ContainsFunc(old.Nodes, func(n nodeOfSchema2) bool { return n.Sites == nil }) {
			run.Counted = CounterEvents
		}
		for _, n := range old.Nodes {
			run.Nodes = append(run.Nodes, n.Node)
			for _, s := range n.Sites {
				for i, count := range [][2]float64{
					{s.Decodes, s.DecodedBytes},
					{s.Hashes, s.HashedBytes},
					{s.IDHashes, s.IDHashedBytes},
					{s.Encodes, s.EncodedBytes},
					{s.Copies, s.CopiedBytes},
				} {
					if count[0] != 0 && run.Counted != nil {
						place := Place{series, n.Name, s.Site, Events[i]}
						r.Facts = append(r.Facts, Fact{Place: place, Run: number, Count: count[0] / messages, Bytes: count[1] / messages})
					}
				}
			}
			for _, l := range n.Lines {
				if place := (Place{series, n.Name, l.Site, l.Event}); !hasLines[place] {
					hasLines[place] = true
					r.Lines = append(r.Lines, Line{place, l.At})
				}
			}
		}
		r.Runs = append(r.Runs, run)

		sample := func(metric string, at, value float64) {
			r.Samples = append(r.Samples, Sample{series, metric, number, at, value})
		}
		sample(CPUTime, 0, old.CPUNanos/1e9/messages)
		sample(WallTime, 0, old.WallNanos/1e9/messages)
		sample(MessageTime, 50, old.NanosPerP50/1e9)
		sample(MessageTime, 99, old.NanosPerP99/1e9)
		if old.LatencyP50 != nil && old.LatencyP99 != nil {
			sample(Latency, 50, *old.LatencyP50/1e9)
			sample(Latency, 99, *old.LatencyP99/1e9)
		}
		sample(Allocated, 0, old.AllocBytes/messages)
		sample(Allocations, 0, old.Allocs/messages)
		sample(PeakHeap, 0, old.PeakHeap)
		sample(LiveHeap, 0, old.LiveDelta)
		sample(Collections, 0, old.GCCollections)
	}
	for _, invalid := range doc.Invalid {
		series, number := seriesOf(invalid.Scenario, invalid.Path)
		r.Runs = append(r.Runs, Run{Series: series, Number: number, Format: string(format.Bench), Unusable: invalid.Reason})
	}
	return r, nil
}
