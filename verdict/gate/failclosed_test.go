package gate

import (
	"strings"
	"testing"

	"github.com/msgpath/msgpath/internal/judge/format"
	"github.com/msgpath/msgpath/verdict"
)

// Each case would wrongly exit with 0 if one check in the gate were missing. Some budgets add a passing limit, so that
// the gate does not fail merely for having examined nothing.
func TestWhatMustNotPass(t *testing.T) {
	const (
		header = "scenario,msgs,payload_profile,wall_ms,msg_per_s,ns_per_msg_p50,ns_per_msg_p99,decodes_per_msg," +
			"hashes_per_msg,hashed_MB,decoded_MB,occupied_mem_delta_MB,gc_collections"
		row     = "macro,1000,10kB,500,2000,100,200,6,5,50,60,1,3"
		passing = "{metric: decodes/msg, max: 9}"
	)
	read := func(text string) *verdict.Record { return new(mustRead(t, text)) }
	edited := func(edit func(*verdict.Record)) *verdict.Record {
		r := relayRuns()
		edit(&r)
		return &r
	}
	foreign := read(header + "\n" + row + "\n")
	own := read(header + ",path\n" + row + ",baseline\n")
	goTest := read("pkg: example.org/codec\nBenchmarkA 100 900 ns/op 1 decodes/op\nPASS\n")

	for name, c := range map[string]struct {
		budget    string
		run, base *verdict.Record
		partial   bool
		want      int
	}{
		"no counter is connected": {
			budget: "limits: [{metric: decodes/msg, max: 0}]",
			run:    read("BenchmarkA 100 0 decodes/op 0 hashes/op\n"),
			want:   verdict.ExitUnusable,
		},
		"one benchmark has lost its counters": {
			budget: "limits: [{scenario: A, metric: decodes/msg, max: 1}]",
			run:    read("BenchmarkA 100 0 decodes/op\nBenchmarkB 100 1 decodes/op\n"),
			want:   verdict.ExitUnusable,
		},
		"a node does not count": {
			budget: "limits: [{node: D, metric: decodes/msg, max: 1}]",
			run: edited(func(r *verdict.Record) {
				for i := range r.Runs {
					r.Runs[i].Format = string(format.Bench)
					r.Runs[i].Nodes = append(r.Runs[i].Nodes, verdict.Node{Name: "D", Role: verdict.RoleReceiver, Delivered: 1000})
				}
			}),
			want: verdict.ExitUnusable,
		},
		"another harness measures the figure differently": {
			budget: "limits: [{metric: " + verdict.LiveHeap + ", change: 0%}]",
			run:    own, base: foreign,
			want: verdict.ExitUnexamined,
		},
		"a count rises against another harness": {
			budget: "limits: [" + passing + ", {metric: decodes/msg, change: 0%, optional: true}]",
			run:    own,
			base:   read(header + "\n" + strings.Replace(row, ",6,", ",4,", 1) + "\n"),
			want:   verdict.ExitFailed,
		},
		"another implementation stands for the baseline path": {
			budget: "limits: [" + passing + ", {path: baseline, metric: decodes/msg, max: 4}]",
			run:    foreign, partial: true,
			want: verdict.ExitFailed,
		},
		"another implementation has no nodes": {
			budget: "limits: [" + passing + ", {path: baseline, node: receiver, metric: decodes/msg, max: 9}]",
			run:    foreign,
			want:   verdict.ExitUnexamined,
		},
		"our baseline path has lost its nodes": {
			budget: "limits: [" + passing + ", {path: baseline, node: receiver, metric: decodes/msg, max: 9}]",
			run:    own, partial: true,
			want: verdict.ExitUnusable,
		},
		"a pattern matches only the package": {
			budget: `limits: [{scenario: "*codec.*", metric: decodes/msg, max: 1}]`,
			run:    goTest,
			want:   verdict.ExitUnexamined,
		},
		"a time in the unit of go test is too long": {
			budget: "limits: [" + passing + ", {metric: ns/op, max: 800, optional: true}]",
			run:    goTest,
			want:   verdict.ExitFailed,
		},
		"only the base says that higher is better": {
			budget: "limits: [{metric: hits/op, change: 0%}]",
			run:    read("BenchmarkA 100 1 hits/op\n"),
			base:   read("Unit hits/op better=higher\nBenchmarkA 100 2 hits/op\n"),
			want:   verdict.ExitFailed,
		},
		"allocations are of another workload": {
			budget: "limits: [{metric: allocated bytes/msg, change: 0%}]",
			run:    new(relayRuns()),
			base:   edited(func(r *verdict.Record) { r.Settings["workload"] = "seed 1" }),
			want:   verdict.ExitUnexamined,
		},
		"allocations rise on another machine": {
			budget: "limits: [" + passing + ", {metric: B/op, change: 0%, optional: true}]",
			run:    read("cpu: x\nBenchmarkA 100 200 B/op 1 decodes/op\n"),
			base:   read("cpu: y\nBenchmarkA 100 100 B/op 1 decodes/op\n"),
			want:   verdict.ExitFailed,
		},
		"a limit for a trace meets none": {
			budget: "limits: [" + passing + ", {metric: decodes/msg, traced: {count: 9, steady: 9, bytes: 9, size: 1}}]",
			run:    goTest,
			want:   verdict.ExitUnusable,
		},
		"version 1: the base lacks the benchmark": {
			budget: "version: 1\nlimits: [{metric: decodes/op, hard: {max: 9}}, {scenario: B, metric: decodes/op, change: {max: 0}}]",
			run:    read("BenchmarkA 100 1 decodes/op\nBenchmarkB 100 1 decodes/op\n"),
			base:   read("BenchmarkA 100 1 decodes/op\n"),
			want:   verdict.ExitUnexamined,
		},
		"version 1: a count rises with other settings": {
			budget: "version: 1\nlimits: [{metric: decodes/msg, hard: {max: 9}}, {metric: decodes/msg, change: {max: 0}}]",
			run: edited(func(r *verdict.Record) {
				r.Settings["messages"] = "2000"
				for i := range r.Facts {
					r.Facts[i].Count++
				}
			}),
			base: new(relayRuns()),
			want: verdict.ExitFailed,
		},
	} {
		t.Run(name, func(t *testing.T) {
			budgets := mustParse(t, []byte(c.budget))
			budgets[0].Partial = c.partial
			report := Judge(budgets, *c.run, c.base)
			if got := report.ExitCode(); got != c.want {
				t.Errorf("exit code %d, want %d: %+v", got, c.want, report.Entries())
			}
		})
	}
}
