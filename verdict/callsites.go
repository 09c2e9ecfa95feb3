package verdict

import (
	"cmp"
	"math"
	"slices"
	"strings"
)

// CallSite sums the events of one kind at one source line. Its slices have one element for each trace that was
// given to [CallSites].
type CallSite struct {
	Call         // function and line, from the last trace that has the site
	Event, Codec string
	Library      bool
	Caller       Call // the call that tells this site from others of its line; set only if that is in a helper with several callers

	// Means per message over each trace's runs. They are totals if the trace does not declare what a message is.
	Count, Bytes, Seconds []float64

	Chains [][]Chain // call stacks of the site in each trace
}

// CallSites returns the call sites of the series that have the given path, in descending order of bytes. The
// same call in two versions of the code is one site, even if its line has moved.
func CallSites(traces []Record, path string) []CallSite {
	type work struct {
		event, codec, function, caller string
		library                        bool
	}
	shared := sharedHelpers(traces, path)
	forks := forksOf(traces, path)
	var all []*CallSite
	known := make(map[work][]*CallSite)
	for i, r := range traces {
		runs := float64(len(r.runsWith(path)))
		type lines struct {
			work
			site, caller string
		}
		at := make(map[lines]*CallSite)
		chains := slices.DeleteFunc(slices.Clone(r.Chains), func(c Chain) bool { return c.Path != path || runs == 0 })
		for j, c := range chains {
			if !shared[[2]string{c.Event, c.Site}] {
				chains[j].Caller = Call{}
			}
		}
		forks.nameStages(r.runsWith(path), chains)
		slices.SortStableFunc(chains, func(a, b Chain) int {
			return cmp.Or(compareLines(a.Line, b.Line), compareLines(a.Caller.Line, b.Caller.Line))
		})
		for _, c := range chains {
			key := lines{work{c.Event, c.Codec, c.Site, c.Caller.Function, c.Library}, c.Line, c.Caller.Line}
			site := at[key]
			if site == nil {
				if free := slices.IndexFunc(known[key.work], func(s *CallSite) bool { return s.Count[i] == 0 }); free >= 0 {
					site = known[key.work][free]
				} else {
					n := len(traces)
					site = &CallSite{Event: c.Event, Codec: c.Codec, Library: c.Library, Count: make([]float64, n), Bytes: make([]float64, n), Seconds: make([]float64, n), Chains: make([][]Chain, n)}
					all, known[key.work] = append(all, site), append(known[key.work], site)
				}
				at[key], site.Call, site.Caller = site, Call{c.Site, c.Line}, c.Caller
			}
			site.Count[i] += c.Count / runs
			site.Bytes[i] += c.Bytes / runs
			site.Seconds[i] += c.Seconds / runs
			site.Chains[i] = append(site.Chains[i], c)
		}
	}
	sites := make([]CallSite, len(all))
	for i, site := range all {
		sites[i] = *site
	}
	slices.SortStableFunc(sites, func(a, b CallSite) int {
		return cmp.Or(cmp.Compare(math.Round(slices.Max(b.Bytes)), math.Round(slices.Max(a.Bytes))), cmp.Compare(slices.Index(Events, a.Event), slices.Index(Events, b.Event)))
	})
	return sites
}

// SplitByPackage groups traces for display. If one trace has the given path in several packages, it returns a
// group for each package, with every trace narrowed to that package. Otherwise it returns the traces as a
// single group, so that different programs are shown side by side.
func SplitByPackage(traces []Record, path string) (parts [][]Record) {
	var scenarios []string
	several := false
	for _, r := range traces {
		runs := r.runsWith(path)
		for _, run := range runs {
			if several = several || run.Scenario != runs[0].Scenario; !slices.Contains(scenarios, run.Scenario) {
				scenarios = append(scenarios, run.Scenario)
			}
		}
	}
	if !several {
		return [][]Record{traces}
	}
	for _, scenario := range scenarios {
		var part []Record
		for _, r := range traces {
			part = append(part, r.Only(func(s Series, _ int) bool { return s.Scenario == scenario }))
		}
		parts = append(parts, part)
	}
	return parts
}

// sharedHelpers returns the events and functions that have a line with several callers.
func sharedHelpers(traces []Record, path string) map[[2]string]bool {
	shared := make(map[[2]string]bool)
	for _, r := range traces {
		callers := make(map[[2]string]Call)
		for _, c := range r.Chains {
			if c.Path != path {
				continue
			}
			if other, seen := callers[[2]string{c.Event, c.Line}]; seen && other != c.Caller {
				shared[[2]string{c.Event, c.Site}] = true
			}
			callers[[2]string{c.Event, c.Line}] = c.Caller
		}
	}
	return shared
}

// runsWith returns the valid runs with a path.
func (r *Record) runsWith(path string) []Run {
	return slices.DeleteFunc(slices.Clone(r.Runs), func(run Run) bool { return run.Path != path || run.Unusable != "" })
}

// compareLines orders source lines as they stand in a file.
func compareLines(a, b string) int {
	fileA, lineA, _ := strings.Cut(a, ":")
	fileB, lineB, _ := strings.Cut(b, ":")
	return cmp.Or(cmp.Compare(fileA, fileB), cmp.Compare(len(lineA), len(lineB)), cmp.Compare(lineA, lineB))
}
