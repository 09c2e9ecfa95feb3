package selftest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/msgpath/msgpath/bench"
	"github.com/msgpath/msgpath/counters"
	"github.com/msgpath/msgpath/internal/evidence/event"
	"github.com/msgpath/msgpath/message"
	"github.com/msgpath/msgpath/relay"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/gate"
)

const (
	ok, failed, unusable = verdict.ExitOK, verdict.ExitFailed, verdict.ExitUnusable

	harmless = "harmless changes" // the group in which nothing is wrong
)

// A mutant is a run with one thing wrong, and the exit code that each judge must give it.
type mutant struct {
	name   string
	run    func(context.Context) (verdict.Record, error)
	want   map[string]int
	reason string // part of the reason for which a run must be invalid or a criterion fail; "" for any
}

// A group is the mutants of one kind.
type group struct {
	name    string
	mutants []mutant
}

// groups lists everything that is tried.
func (s *selftest) groups() ([]group, error) {
	limits, err := s.brokenLimits()
	return []group{
		{"work", s.work()}, {"limit", limits}, {"outcome", s.outcomes()}, {"source", s.sources()}, {harmless, s.harmlessChanges()},
	}, err
}

// work returns a mutant for each kind of event at each call site on each node. The paths
// take turns, so that each meets every kind of event.
func (s *selftest) work() (all []mutant) {
	for _, node := range []struct{ scenario, name string }{{bench.Micro, "node"}, {bench.Macro, "A"}, {bench.Macro, "B"}} {
		paths := pathsOf(node.scenario)
		for i, name := range counters.Sites() {
			site, _ := counters.Find(name)
			for e, extra := range extraWork {
				path := paths[(i+e)%len(paths)]
				all = append(all, mutant{
					name: fmt.Sprintf("one more %s at %s, %s %s node %s", extra.kind, name, node.scenario, path, node.name),
					want: map[string]int{byDiff: failed, byLock: failed, byChange: failed},
					run: s.with(node.scenario, path, func(at string, counts counters.Set, wire []byte) {
						if at == node.name {
							extra.do(counts, site, wire)
						}
					}),
				})
			}
		}
	}
	return all
}

// brokenLimits returns a mutant for each upper bound of the acceptance budget on a count. It does just
// enough extra work to exceed the bound, however far below it the relay is.
func (s *selftest) brokenLimits() (all []mutant, err error) {
	budget, err := builtIn("acceptance")
	if err != nil {
		return nil, err
	}
	bounds := make(map[int]*gate.Number) // by line
	for _, limit := range budget.Limits {
		bounds[limit.Line] = cmp.Or(limit.Max, limit.Equal)
	}
	for _, x := range gate.Judge([]gate.Budget{budget}, s.clean, nil).Results {
		extra := slices.IndexFunc(extraWork, func(w work) bool { return w.kind.CountMetric() == x.Metric })
		if x.Status != gate.Holds || bounds[x.Line] == nil || extra < 0 {
			continue
		}
		times := int(bounds[x.Line].Value-*x.Value) + 1
		site, _ := counters.Find(cmp.Or(x.Site, "bench.app"))
		isOnPublisher := x.Node == "A" || x.Node == verdict.RolePublisher
		all = append(all, mutant{
			name: x.Figure() + " exceeds its limit",
			want: map[string]int{byClaims: failed},
			run: s.with(x.Scenario, x.Path, func(node string, counts counters.Set, wire []byte) {
				if (node == "A") != isOnPublisher {
					return
				}
				for range times {
					extraWork[extra].do(counts, site, wire)
				}
			}),
		})
	}
	if len(all) == 0 {
		return nil, errors.New("selftest: no upper bound of the acceptance budget holds for the unharmed run")
	}
	return all, nil
}

// harmlessChanges returns runs of each path with a call where the mutants have work.
func (s *selftest) harmlessChanges() (all []mutant) {
	for _, scenario := range []string{bench.Micro, bench.Macro} {
		for _, path := range pathsOf(scenario) {
			all = append(all, mutant{
				name: scenario + " " + path,
				want: map[string]int{byDiff: ok, byLock: ok, byChange: ok, byClaims: ok},
				run:  s.with(scenario, path, func(string, counters.Set, []byte) {}),
			})
		}
	}
	return all
}

func pathsOf(scenario string) []string {
	return slices.DeleteFunc(bench.Paths(), func(p string) bool { return scenario == bench.Micro && p == bench.PathRaw })
}

// with runs one path with extra work in its nodes.
func (s *selftest) with(scenario, path string, extra bench.Work) func(context.Context) (verdict.Record, error) {
	return func(ctx context.Context) (verdict.Record, error) {
		o := small()
		o.Scenarios, o.Paths, o.Extra = []string{scenario}, []string{path}, extra
		return s.besides(bench.Run(ctx, o))
	}
}

// besides adds one unharmed run of each other path to a harmed run. With more, the harmed
// path would fail for its missing runs, whatever the mutant did.
func (s *selftest) besides(r verdict.Record, err error) (verdict.Record, error) {
	ran := r.Series()
	r.Append(s.clean.Only(func(x verdict.Series, run int) bool { return run == 1 && !slices.Contains(ran, x) }))
	return r, err
}

// outcomes returns runs that lost something, and records of the unharmed run in which
// something is missing.
func (s *selftest) outcomes() []mutant {
	proveNothing := map[string]int{byDiff: unusable, byLock: unusable, byChange: unusable, byClaims: unusable}
	all := []mutant{{name: "a message is lost", want: proveNothing, run: func(ctx context.Context) (verdict.Record, error) {
		o := small()
		o.Arms = []bench.Arm{{Series: verdict.Series{Scenario: bench.Macro, Path: "zerocopy"}, Target: newLossy}}
		return s.besides(bench.Run(ctx, o))
	}}}
	all = append(all, mutant{
		name: "the application writes to the wire bytes", want: proveNothing, reason: "shared message was modified by consumer bench.",
		run: func(ctx context.Context) (verdict.Record, error) {
			o := small()
			o.Scenarios, o.Paths, o.CheckSharing = []string{bench.Micro}, []string{"zerocopy"}, true
			o.Extra = func(_ string, _ counters.Set, wire []byte) { wire[len(wire)/2]++ }
			return s.besides(bench.Run(ctx, o))
		},
	})
	harm := func(name string, want map[string]int, change func(*verdict.Record)) {
		all = append(all, mutant{name: name, want: want, run: func(context.Context) (verdict.Record, error) {
			r := s.clean
			r.Runs, r.Facts, r.Sites = slices.Clone(r.Runs), slices.Clone(r.Facts), slices.Clone(r.Sites)
			change(&r)
			return r, nil
		}})
	}
	notRun := map[string]int{byDiff: failed, byLock: failed, byChange: failed}
	harm("macro did not run", notRun, func(r *verdict.Record) {
		*r = r.Only(func(x verdict.Series, _ int) bool { return x.Scenario != bench.Macro })
	})
	harm("one path did not run", notRun, func(r *verdict.Record) {
		*r = r.Only(func(x verdict.Series, _ int) bool { return x.Path != "envelope" })
	})
	harm("no node counted anything", proveNothing, func(r *verdict.Record) { r.Facts = nil })
	harm("every counter reads zero", proveNothing, func(r *verdict.Record) {
		for i := range r.Facts {
			r.Facts[i].Count, r.Facts[i].Bytes = 0, 0
		}
	})
	harm("a run proves nothing", proveNothing, func(r *verdict.Record) { r.Runs[0].Unusable = "it was not verified" })
	harm("the build does not count", proveNothing, func(r *verdict.Record) {
		r.Facts = nil
		for i := range r.Runs {
			r.Runs[i].Counted = nil
		}
	})
	harm("one run of two was not counted", proveNothing, func(r *verdict.Record) {
		last := &r.Runs[len(r.Runs)-1]
		last.Counted = nil
		r.Facts = slices.DeleteFunc(r.Facts, func(f verdict.Fact) bool { return f.Series == last.Series && f.Run == last.Number })
	})
	harm("one run of two decodes once more", map[string]int{byDiff: failed, byLock: failed, byChange: failed}, func(r *verdict.Record) {
		i := slices.IndexFunc(r.Facts, func(f verdict.Fact) bool { return f.Run == 2 && event.Of(f.Event) == event.Decode })
		r.Facts[i].Count++
	})

	var counted []verdict.Place // node and site alone
	for _, f := range s.clean.Facts {
		if at := (verdict.Place{Node: f.Node, Site: f.Site}); !slices.Contains(counted, at) {
			counted = append(counted, at)
		}
	}
	for _, at := range counted {
		want := map[string]int{byDiff: ok, byLock: failed}
		if s.isOnlySite(at) { // a node without any count has lost its counters
			want[byDiff] = failed
		}
		harm(fmt.Sprintf("node %s counts nothing at %s", at.Node, at.Site), want, func(r *verdict.Record) {
			r.Facts = slices.DeleteFunc(r.Facts, func(f verdict.Fact) bool { return f.Node == at.Node && f.Site == at.Site })
		})
	}
	for i, site := range s.clean.Sites {
		harm("call site "+site+" has another name", map[string]int{byDiff: failed, byLock: failed}, func(r *verdict.Record) {
			r.Sites[i] += "_renamed"
			for j := range r.Facts {
				if r.Facts[j].Site == site {
					r.Facts[j].Site += "_renamed"
				}
			}
		})
	}
	return all
}

// isOnlySite reports whether, on some path, a node counts at a site and nowhere else.
func (s *selftest) isOnlySite(at verdict.Place) bool {
	sites := make(map[verdict.Series][]string)
	for _, f := range s.clean.Facts {
		if f.Node == at.Node && !slices.Contains(sites[f.Series], f.Site) {
			sites[f.Series] = append(sites[f.Series], f.Site)
		}
	}
	for _, names := range sites {
		if slices.Equal(names, []string{at.Site}) {
			return true
		}
	}
	return false
}

// lossy is a pair of nodes that loses its first message.
type lossy struct {
	bench.Target
	lost bool
}

func newLossy(o bench.NodeOptions) bench.Target {
	o.Path, o.Hash = relay.PathZerocopy, message.Blake3
	return &lossy{Target: bench.NewMacro(o)}
}

func (l *lossy) Publish(ctx context.Context, i int) error {
	if i == 0 {
		l.lost = true
		return nil
	}
	return l.Target.Publish(ctx, i)
}

// Losses lets the benchmark give up at once instead of waiting for the message.
func (l *lossy) Losses() []string {
	if l.lost {
		return []string{"1 message was swallowed"}
	}
	return nil
}
