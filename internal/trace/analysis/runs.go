package analysis

import (
	"cmp"
	"fmt"
	"math"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/msgpath/msgpath/internal/evidence/rule"
	"github.com/msgpath/msgpath/internal/trace/recorder"
)

func (f *file) analyze() *Trace {
	n := &f.notes
	t := &Trace{
		Executable: n.program, Command: n.mainPackage(), Start: time.Unix(0, n.start).UTC(), Build: n.settings, MinBytes: n.minBytes, Per: n.per,
	}
	t.Added, t.Unmatched = n.addedEvents()
	t.Texts, t.Fingerprints = f.source()
	if !f.countsCopies() {
		t.Limitations = append(t.Limitations, "Copies are n/a: they are counted on amd64 and arm64, with the releases of Go that this msgpath supports.")
	}
	for _, r := range f.results {
		if last := len(r.runs) - 1; last < 0 || r.runs[last].outcome != recorder.RunSkipped {
			t.Runs = append(t.Runs, f.benchmark(r))
		}
	}
	calls := slices.IndexFunc(f.opened, func(w *window) bool { return w.kind == recorder.CallsWindow })
	switch {
	case len(t.Runs) > 0:
		t.Per = ""
	case calls >= 0:
		t.Runs = []Run{f.service(f.opened[0], f.opened[calls])}
	case n.per != "":
		t.Runs = []Run{{Path: Messages, Unit: Call, Invalid: n.per + ", which --per names, was never called: send the program some messages"}}
	default:
		t.Runs = []Run{f.undeclared(f.opened[0])}
		t.Limitations = append(t.Limitations, declarationHint(t.Runs[0]))
	}

	short := false
	for i := range t.Runs {
		r := &t.Runs[i]
		if r.Scenario = f.scenario(); f.header[recorder.HeaderLost] > 0 {
			r.Invalid = fmt.Sprintf("%d events were not recorded: the disk was full, or the trace reached its limit of %d MiB or its number of call stacks", f.header[recorder.HeaderLost], recorder.MaxSize>>20)
		}
		short = short || r.Invalid == "" && r.Messages > 0 && r.Messages < rule.FewMessages
		if messages := cmp.Or(r.Messages, r.Estimated); messages > 0 {
			r.setSteadyAllocations(float64(messages), n.inlinable)
		}
	}
	if short {
		t.Limitations = append(t.Limitations, fmt.Sprintf("With fewer than %d messages, start-up work cannot be told from work on a few of them: trace a longer run.", rule.FewMessages))
	}
	if slices.ContainsFunc(t.Runs, Run.isSilent) {
		t.Limitations = append(t.Limitations, fmt.Sprintf("A run without events has decoded, hashed, encoded or copied nothing of %.0f B or more. "+
			"To count smaller events, lower min-bytes in msgpath-trace.yaml or pass --min-bytes.", n.minBytes))
	}
	isValid := func(r Run) bool { return r.Invalid == "" }
	if slices.ContainsFunc(t.Runs, isValid) && !slices.ContainsFunc(t.Runs, Run.decodes) {
		t.Limitations = append(t.Limitations, fmt.Sprintf("No decode was counted in %s. In msgpath-trace.yaml, name a parser of your own under events, "+
			"or set min-bytes for messages below %.0f B.", f.scenario(), n.minBytes))
	}
	for _, added := range t.Unmatched {
		t.Limitations = append(t.Limitations, "Not traced: "+added+" is in no package of this program.")
	}
	n.addGaps(t, activityOf(t.Runs))
	return t
}

// scenario names the program by its package, which go build -o does not change.
func (f *file) scenario() string {
	pkg := strings.TrimSuffix(f.notes.command, ".test")
	if pkg == "" || pkg == "command-line-arguments" {
		return f.notes.program
	}
	return word(shortName(pkg))
}

// shortName returns the last element of a package's path that is no major version.
func shortName(pkg string) string {
	if base := path.Base(pkg); len(base) < 2 || base == pkg || strings.TrimRight(base, "0123456789") != "v" {
		return base
	}
	return path.Base(path.Dir(pkg))
}

// benchmark returns the run that go test reports.
func (f *file) benchmark(result result) Run {
	r := Run{Path: word(cmp.Or(strings.TrimPrefix(result.name, "Benchmark"), result.name)), Unit: Iteration}
	if slices.ContainsFunc(result.runs, func(run benchmarkRun) bool { return run.outcome == recorder.RunFailed }) {
		r.Invalid = "the benchmark failed"
		return r
	}
	last := len(result.runs) - 1
	if !result.reported || last < 0 || result.runs[last].window == nil || result.runs[last].iterations == 0 {
		r.Invalid = "the benchmark did not finish"
		return r
	}
	run, probe := result.runs[last], result.runs[0]
	if run.iterations >= rule.FewMessages && result.resets >= run.iterations {
		r.Invalid = "the benchmark resets its timer in every iteration, which discards the earlier ones: use StopTimer and StartTimer"
		return r
	}
	r.Messages, r.CPU, r.Chains = int(min(run.iterations, math.MaxInt32)), run.window.cpu, f.chainsOf(run.window)
	r.Counted = f.counted(run.window)
	turns := run.clock - run.window.clock // of the loop over b.N; 0 if that is elsewhere
	numbered := run.window
	if turns+1 < run.iterations {
		numbered = nil
	}
	switch {
	case last == 0 || probe.window == nil: // b.Loop
		r.markEarly(run.window.clock, math.Inf(1))
	case numbered != nil:
		r.separateConstant(f.chainsOf(probe.window), run.window.clock+rule.EndOfWorkerSetUp(turns))
		r.markEarly(run.window.clock, float64(r.Messages))
	case turns == 0:
		r.separateConstant(f.chainsOf(probe.window), 0)
	} // else each turn is a batch, and b.N = 1 has done a whole one
	r.setSteady(float64(r.Messages), float64(run.size))
	r.Findings = f.findingsOf(&r, numbered)
	return r
}

// separateConstant takes out the work that does not grow with b.N: set-up and clean-up inside of
// the benchmark's timer. probe is the run with b.N = 1, which go test always begins with. Set-up
// that each worker repeats, such as a handshake, has ended when the clock is at late.
func (r *Run) separateConstant(probe []Chain, late uint64) {
	once := make(map[string]Chain)
	for _, c := range probe {
		once[c.key()] = c
	}
	n := float64(r.Messages)
	for i := range len(r.Chains) {
		c := &r.Chains[i]
		first := once[c.key()]
		c.grows = rule.Grows(first.total(), c.total(), n)
		isWorkerSetUp := c.last < late && first.Count > 0 && !c.grows
		constant := rule.WarmUpEvents(first.total(), c.total(), n)
		switch {
		case isWorkerSetUp || rule.DoesNotGrow(first.total(), c.total(), n):
			c.Startup = true
		case constant > 0:
			setUp, share := *c, constant/c.Count
			setUp.Count, setUp.Bytes, setUp.Seconds, setUp.Startup = constant, math.Round(share*c.Bytes), share*c.Seconds, true
			c.Count, c.Bytes, c.Seconds = c.Count-constant, c.Bytes-setUp.Bytes, c.Seconds-setUp.Seconds
			r.Chains = append(r.Chains, setUp)
		}
	}
}

// markEarly marks the chains that ended early as start-up. first is the clock when the messages began.
// A chain that ended before any message, and ran scaled times or more, may have run once for each.
func (r *Run) markEarly(first uint64, scaled float64) {
	for i, c := range r.Chains {
		endedEarly := r.Messages > 1 && c.last < first+uint64(rule.EndOfStartUp(r.Messages))
		ranForEach := c.grows || c.last <= first && c.Count >= scaled
		if endedEarly && !ranForEach {
			r.Chains[i].Startup = true
		}
	}
}

// service returns the run whose messages are the calls of a function.
func (f *file) service(before, calls *window) Run {
	r := Run{Path: Messages, Unit: Call, Messages: int(min(max(f.header[recorder.HeaderCalls], 1), math.MaxInt32)), Counted: f.counted(calls), CPU: calls.cpu, Chains: f.chainsOf(calls)}
	r.markEarly(calls.clock, math.Inf(1))
	for _, c := range f.chainsOf(before) {
		if c.Startup = true; !c.isCost() { // those of initializing packages have thousands of call stacks
			r.Chains = append(r.Chains, c)
		}
	}
	r.setSteady(float64(r.Messages), 0)
	r.Findings = f.findingsOf(&r, calls)
	return r
}

// undeclared returns the run of a program that declares no message.
func (f *file) undeclared(process *window) Run {
	r := Run{Path: Messages, Unit: Estimate, Counted: f.counted(process), CPU: process.cpu, Chains: f.chainsOf(process)}
	if r.Estimated = estimateMessages(r.Chains); r.Estimated > 0 {
		r.setSteady(float64(r.Estimated), 0)
	} else {
		r.dropEnclosing()
	}
	r.Findings = f.findingsOf(&r, nil)
	return r
}

func declarationHint(r Run) string {
	hint := "No message is declared, so figures per message are estimates, and repeated work is not looked for. Trace a benchmark, or rebuild with the function that handles one message"
	if names := suggestPer(r.Chains); len(names) > 0 {
		return hint + ", such as --per '" + strings.Join(names, "' or --per '") + "'"
	}
	return hint + ": --per FUNCTION"
}
