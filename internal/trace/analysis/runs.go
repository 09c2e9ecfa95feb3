package analysis

import (
	"cmp"
	"fmt"
	"math"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/msgpath/msgpath/internal/judge/rule"
	"github.com/msgpath/msgpath/internal/trace/recorder"
)

func (f *file) analyze() *Trace {
	n := &f.notes
	t := &Trace{
		Executable: n.program, Command: n.mainPackage(), Start: time.Unix(0, n.start).UTC(), Build: n.settings, MinBytes: n.minBytes, Per: n.per,
	}
	t.Added, t.Unmatched = n.addedEvents()
	t.Texts, t.Fingerprints = f.ownSource()
	if !f.countsCopies() {
		t.Limitations = append(t.Limitations, "Copies are n/a: they are counted on amd64 and arm64, with the releases of Go that this msgpath supports.")
	}
	for _, r := range f.results {
		if last := len(r.runs) - 1; last < 0 || r.runs[last].outcome != recorder.RunSkipped {
			t.Runs = append(t.Runs, f.runOfBenchmark(r))
		}
	}
	callsIndex := slices.IndexFunc(f.windowsInOrder, func(w *window) bool { return w.kind == recorder.CallsWindow })
	switch {
	case len(t.Runs) > 0:
		t.Per = ""
	case callsIndex >= 0:
		t.Runs = []Run{f.perCallRun(f.windowsInOrder[0], f.windowsInOrder[callsIndex])}
	case n.per != "":
		t.Runs = []Run{{Path: Messages, Unit: Call, Invalid: n.per + ", which --per names, was never called: send the program some messages"}}
	default:
		t.Runs = []Run{f.runWithoutDeclaredMessages(f.windowsInOrder[0])}
		t.Limitations = append(t.Limitations, declarationHint(t.Runs[0]))
	}

	hasShortRun := false
	for i := range t.Runs {
		r := &t.Runs[i]
		r.Scenario = f.scenario()
		if f.header[recorder.HeaderLost] > 0 {
			r.Invalid = fmt.Sprintf("%d events were not recorded: the disk was full, or the trace reached its limit of %d MiB or its number of call stacks", f.header[recorder.HeaderLost], recorder.MaxSize>>20)
		}
		hasShortRun = hasShortRun || r.Invalid == "" && r.Messages > 0 && r.Messages < rule.FewMessages
		if messages := cmp.Or(r.Messages, r.Estimated); messages > 0 {
			r.setSteadyAllocations(float64(messages), n.inlinable)
		}
	}
	if hasShortRun {
		t.Limitations = append(t.Limitations, fmt.Sprintf("With fewer than %d messages, start-up work cannot be told from work on a few of them: trace a longer run.", rule.FewMessages))
	}
	if slices.ContainsFunc(t.Runs, Run.hasNoEvents) {
		t.Limitations = append(t.Limitations, fmt.Sprintf("A run without events has decoded, hashed, encoded or copied nothing of %.0f B or more. "+
			"To count smaller events, lower min-bytes in msgpath-trace.yaml or pass --min-bytes.", n.minBytes))
	}
	isValid := func(r Run) bool { return r.Invalid == "" }
	if slices.ContainsFunc(t.Runs, isValid) && !slices.ContainsFunc(t.Runs, Run.hasDecode) {
		t.Limitations = append(t.Limitations, fmt.Sprintf("No decode was counted in %s. In msgpath-trace.yaml, name a parser of your own under events, "+
			"or set min-bytes for messages below %.0f B.", f.scenario(), n.minBytes))
	}
	for _, added := range t.Unmatched {
		t.Limitations = append(t.Limitations, "Not traced: "+added+" is in no package of this program.")
	}
	n.addUntracedCode(t, activityOf(t.Runs))
	return t
}

// scenario returns the value of [Run.Scenario]. It prefers the name of the main package to that of the executable,
// because go build -o changes the latter.
func (f *file) scenario() string {
	pkg := strings.TrimSuffix(f.notes.command, ".test")
	if pkg == "" || pkg == "command-line-arguments" {
		return f.notes.program
	}
	return asWord(shortName(pkg))
}

// shortName returns the last element of a package's path that is not a major version.
func shortName(pkg string) string {
	if base := path.Base(pkg); len(base) < 2 || base == pkg || strings.TrimRight(base, "0123456789") != "v" {
		return base
	}
	return path.Base(path.Dir(pkg))
}

// runOfBenchmark returns the Run for the last call of a benchmark function, which is the call that go test reports.
func (f *file) runOfBenchmark(result result) Run {
	r := Run{Path: asWord(cmp.Or(strings.TrimPrefix(result.name, "Benchmark"), result.name)), Unit: Iteration}
	if slices.ContainsFunc(result.runs, func(run benchmarkRun) bool { return run.outcome == recorder.RunFailed }) {
		r.Invalid = "the benchmark failed"
		return r
	}
	last := len(result.runs) - 1
	if !result.reported || last < 0 || result.runs[last].window == nil || result.runs[last].iterations == 0 {
		r.Invalid = "the benchmark did not finish"
		return r
	}
	run := result.runs[last]
	firstRun := result.runs[0]
	if run.iterations >= rule.FewMessages && result.timerResets >= run.iterations {
		r.Invalid = "the benchmark resets its timer in every iteration, which discards the earlier ones: use StopTimer and StartTimer"
		return r
	}
	r.Messages = int(min(run.iterations, math.MaxInt32))
	r.CPU = run.window.cpu
	r.Chains = f.chainsOf(run.window)
	r.Counted = f.countedEvents(run.window)
	loopIterations := run.endClock - run.window.startClock // iterations of the loop over b.N; 0 if it is not instrumented
	repeatsWindow := run.window
	if loopIterations+1 < run.iterations {
		repeatsWindow = nil
	}
	switch {
	case last == 0 || firstRun.window == nil: // b.Loop: there is no run with b.N = 1 to compare with
		r.markEarlyAsStartup(run.window.startClock, math.Inf(1))
	case repeatsWindow != nil:
		r.markSetUpAsStartup(f.chainsOf(firstRun.window), run.window.startClock+rule.EndOfWorkerSetUp(loopIterations))
		r.markEarlyAsStartup(run.window.startClock, float64(r.Messages))
	case loopIterations == 0:
		r.markSetUpAsStartup(f.chainsOf(firstRun.window), 0)
	} // otherwise each iteration handles a batch of messages, and even the run with b.N = 1 has done a whole batch
	r.setSteady(float64(r.Messages), float64(run.declaredSize))
	r.Findings = f.findingsOf(&r, repeatsWindow)
	return r
}

// markSetUpAsStartup marks the events that do not grow with b.N as start-up. They come from set-up and clean-up while
// the benchmark's timer runs. firstRunChains are from the run with b.N = 1, which go test always begins with.
//
// Each worker goroutine may have its own set-up, such as a handshake. That is assumed to end before the recorder's
// clock, which counts messages, reaches setUpEndClock.
func (r *Run) markSetUpAsStartup(firstRunChains []Chain, setUpEndClock uint64) {
	firstRunByKey := make(map[string]Chain)
	for _, c := range firstRunChains {
		firstRunByKey[c.key()] = c
	}
	n := float64(r.Messages)
	for i := range len(r.Chains) {
		c := &r.Chains[i]
		inFirstRun := firstRunByKey[c.key()]
		c.growsWithN = rule.Grows(inFirstRun.total(), c.total(), n)
		isWorkerSetUp := c.lastClock < setUpEndClock && inFirstRun.Count > 0 && !c.growsWithN
		warmUpCount := rule.WarmUpEvents(inFirstRun.total(), c.total(), n)
		switch {
		case isWorkerSetUp || rule.DoesNotGrow(inFirstRun.total(), c.total(), n):
			c.Startup = true
		case warmUpCount > 0:
			setUp := *c
			share := warmUpCount / c.Count
			setUp.Count = warmUpCount
			setUp.Bytes = math.Round(share * c.Bytes)
			setUp.Seconds = share * c.Seconds
			setUp.Startup = true
			c.Count -= warmUpCount
			c.Bytes -= setUp.Bytes
			c.Seconds -= setUp.Seconds
			r.Chains = append(r.Chains, setUp)
		}
	}
}

// markEarlyAsStartup marks the chains that stopped running early in the run as start-up. startClock is the value of the
// recorder's clock, which counts messages, when the messages began. A chain that ended before the first message is not
// marked if it ran at least minPreparationCount times, because it may have prepared each message in advance.
func (r *Run) markEarlyAsStartup(startClock uint64, minPreparationCount float64) {
	for i, c := range r.Chains {
		endedEarly := r.Messages > 1 && c.lastClock < startClock+uint64(rule.EndOfStartUp(r.Messages))
		ranPerMessage := c.growsWithN || c.lastClock <= startClock && c.Count >= minPreparationCount
		if endedEarly && !ranPerMessage {
			r.Chains[i].Startup = true
		}
	}
}

// perCallRun returns the run whose messages are the calls of the function named by --per. before has the events
// that precede the first call, and calls has the later ones.
func (f *file) perCallRun(before, calls *window) Run {
	r := Run{Path: Messages, Unit: Call, Messages: int(min(max(f.header[recorder.HeaderCalls], 1), math.MaxInt32)), Counted: f.countedEvents(calls), CPU: calls.cpu, Chains: f.chainsOf(calls)}
	r.markEarlyAsStartup(calls.startClock, math.Inf(1))
	for _, c := range f.chainsOf(before) {
		c.Startup = true
		// Leave out allocations and system calls, for which package initialization has thousands of call stacks.
		if !c.isCost() {
			r.Chains = append(r.Chains, c)
		}
	}
	r.setSteady(float64(r.Messages), 0)
	r.Findings = f.findingsOf(&r, calls)
	return r
}

// runWithoutDeclaredMessages returns the run of a program that has neither a benchmark nor --per to say what one
// message is.
func (f *file) runWithoutDeclaredMessages(process *window) Run {
	r := Run{
		Path: Messages, Unit: Estimate, Counted: f.countedEvents(process),
		CPU: process.cpu, Chains: f.chainsOf(process),
	}
	r.Estimated = estimateMessages(r.Chains)
	if r.Estimated > 0 {
		r.setSteady(float64(r.Estimated), 0)
	} else {
		r.dropEnclosingWrappers()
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
