package analysis

import (
	"io"
	"slices"

	"github.com/google/pprof/profile"
)

// WriteProfile writes the totals of traces by call stack, for go tool pprof. Start-up work is left out, unless the
// run's number of messages is only an estimate. Each kind of event has two sample types, its count and its bytes.
// The first two sample types are the sums over all kinds except allocations and system calls. The samples have the
// labels event, codec and run.
func WriteProfile(w io.Writer, traces []*Trace) error {
	p := &profile.Profile{
		SampleType:        []*profile.ValueType{{Type: "events", Unit: "count"}, {Type: "bytes", Unit: "bytes"}},
		DefaultSampleType: "bytes",
	}
	for _, event := range allEvents {
		p.SampleType = append(p.SampleType, &profile.ValueType{Type: event + "_count", Unit: "count"}, &profile.ValueType{Type: event + "_bytes", Unit: "bytes"})
	}
	locations := make(map[Frame]*profile.Location)
	functions := make(map[[2]string]*profile.Function)
	locate := func(f Frame) *profile.Location {
		name := [2]string{unescape(f.Symbol), f.File}
		if functions[name] == nil {
			functions[name] = &profile.Function{ID: uint64(len(p.Function) + 1), Name: name[0], SystemName: f.Symbol, Filename: f.File}
			p.Function = append(p.Function, functions[name])
		}
		if locations[f] == nil {
			locations[f] = &profile.Location{ID: uint64(len(p.Location) + 1), Line: []profile.Line{{Function: functions[name], Line: int64(f.Number)}}}
			p.Location = append(p.Location, locations[f])
		}
		return locations[f]
	}
	for _, t := range traces {
		p.TimeNanos = t.Start.UnixNano()
		for _, run := range t.Runs {
			for _, c := range run.Chains {
				if c.Startup && run.Unit != Estimate {
					continue
				}
				sample := &profile.Sample{Value: make([]int64, len(p.SampleType)), Label: map[string][]string{"event": {c.Event}, "run": {run.Scenario + " " + run.Path}}}
				if c.Codec != "" {
					sample.Label["codec"] = []string{c.Codec}
				}
				at := 2 + 2*slices.Index(allEvents, c.Event)
				sample.Value[at], sample.Value[at+1] = int64(c.Count), int64(c.Bytes)
				if !c.isCost() {
					copy(sample.Value, sample.Value[at:at+2])
				}
				for _, f := range c.Frames {
					sample.Location = append(sample.Location, locate(f))
				}
				p.Sample = append(p.Sample, sample)
			}
		}
	}
	return p.Write(w)
}
