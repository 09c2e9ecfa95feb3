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
	Call         // function and line of the site, taken from the last trace that has it
	Event, Codec string
	Library      bool
	// Caller is set only if the line is in a helper function with several callers. Such a line is split into several
	// sites, and Caller tells them apart.
	Caller Call

	// Means per message over each trace's runs. They are totals if the trace does not declare what a message is.
	Count, Bytes, Seconds []float64

	Chains [][]Chain // call stacks of the site in each trace
}

// CallSites returns the call sites of the series whose Series.Path is path, in descending order of bytes. The
// same call in two versions of the code is one site, even if its line has moved.
func CallSites(traces []Record, path string) []CallSite {
	// A siteIdentity has no line numbers, so it is the same in every version of the code.
	type siteIdentity struct {
		event, codec, function, caller string
		library                        bool
	}
	isSharedHelper := sharedHelpers(traces, path)
	forks := forksOf(traces, path) // the points at which the call stacks of one source line diverge
	var all []*CallSite
	byIdentity := make(map[siteIdentity][]*CallSite)
	for i, r := range traces {
		runCount := float64(len(r.validRunsWithPath(path)))
		// Within one trace, line numbers distinguish sites that have the same identity.
		type siteLines struct {
			siteIdentity
			site, caller string
		}
		byLines := make(map[siteLines]*CallSite)
		chains := slices.DeleteFunc(slices.Clone(r.Chains), func(c Chain) bool {
			return c.Path != path || runCount == 0
		})
		for j, c := range chains {
			if !isSharedHelper[[2]string{c.Event, c.Site}] {
				chains[j].Caller = Call{}
			}
		}
		forks.setCallersToStages(r.validRunsWithPath(path), chains)
		slices.SortStableFunc(chains, func(a, b Chain) int {
			return cmp.Or(compareLines(a.Line, b.Line), compareLines(a.Caller.Line, b.Caller.Line))
		})
		for _, c := range chains {
			key := siteLines{siteIdentity{c.Event, c.Codec, c.Site, c.Caller.Function, c.Library}, c.Line, c.Caller.Line}
			site := byLines[key]
			if site == nil {
				// Reuse the first site with this identity that has no events from trace i yet. The chains are sorted by
				// line, so the first such line of this trace is paired with the first of an earlier trace, and so on.
				unmatched := slices.IndexFunc(byIdentity[key.siteIdentity], func(s *CallSite) bool {
					return s.Count[i] == 0
				})
				if unmatched >= 0 {
					site = byIdentity[key.siteIdentity][unmatched]
				} else {
					n := len(traces)
					site = &CallSite{Event: c.Event, Codec: c.Codec, Library: c.Library, Count: make([]float64, n), Bytes: make([]float64, n), Seconds: make([]float64, n), Chains: make([][]Chain, n)}
					all = append(all, site)
					byIdentity[key.siteIdentity] = append(byIdentity[key.siteIdentity], site)
				}
				byLines[key] = site
				site.Call, site.Caller = Call{c.Site, c.Line}, c.Caller
			}
			site.Count[i] += c.Count / runCount
			site.Bytes[i] += c.Bytes / runCount
			site.Seconds[i] += c.Seconds / runCount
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

// SplitByPackage groups traces for display. If one trace has runs with the given Series.Path in several Go packages,
// it returns a group for each package, in which every trace has only that package's runs. Otherwise it returns the
// traces as a single group, so that different programs are shown side by side. The package of a traced run is its
// Series.Scenario.
func SplitByPackage(traces []Record, path string) (parts [][]Record) {
	var scenarios []string
	hasSeveralPackages := false
	for _, r := range traces {
		runs := r.validRunsWithPath(path)
		for _, run := range runs {
			hasSeveralPackages = hasSeveralPackages || run.Scenario != runs[0].Scenario
			if !slices.Contains(scenarios, run.Scenario) {
				scenarios = append(scenarios, run.Scenario)
			}
		}
	}
	if !hasSeveralPackages {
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

// sharedHelpers returns a set of {event, function name} pairs. A pair is in the set if, within one trace, the same line
// of the function causes the event for more than one caller.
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

// validRunsWithPath returns the valid runs of all series that have the given path.
func (r *Record) validRunsWithPath(path string) []Run {
	return slices.DeleteFunc(slices.Clone(r.Runs), func(run Run) bool { return run.Path != path || run.Unusable != "" })
}

// compareLines orders positions such as "file.go:12" by file, and then by line number.
func compareLines(a, b string) int {
	fileA, lineA, _ := strings.Cut(a, ":")
	fileB, lineB, _ := strings.Cut(b, ":")
	return cmp.Or(cmp.Compare(fileA, fileB), cmp.Compare(len(lineA), len(lineB)), cmp.Compare(lineA, lineB))
}
