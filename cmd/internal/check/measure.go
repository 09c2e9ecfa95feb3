package check

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/msgpath/msgpath/cmd/internal/trace"
	"github.com/msgpath/msgpath/internal/evidence/format"
	"github.com/msgpath/msgpath/verdict"
)

// A length is a number of iterations, for benchmarks whose iteration takes at most some seconds.
type length struct {
	iterations int
	seconds    float64
}

// lengths are few and far apart, so that most machines choose the same for a lock. More iterations
// spread what happens only now and then, such as a refill of a pool, more thinly.
var lengths = []length{{1000, 0.002}, {200, 0.02}, {100, 0.1}, {iterations: probeIterations}}

// probeIterations is the length of the run that times a benchmark, and the result of a slow one.
const probeIterations = 20

// A measurement is the outcome of one benchmark on one side.
type measurement struct {
	benchmark
	iterations int
	trace      []byte   // nil if the benchmark failed or skipped itself
	repeats    [][]byte // further traces
	failure    *failure
}

// measure traces a benchmark. With 0 iterations it chooses their number.
func (t *tree) measure(ctx context.Context, b benchmark, bench pattern, iterations int) (m measurement, err error) {
	m = measurement{benchmark: b, iterations: iterations}
	if iterations == 0 {
		m.iterations = probeIterations
	}
	var printed []byte
	m.trace, printed, err = t.trace(ctx, b.pkg, bench.within(b.function), m.iterations)
	if failed, ok := errors.AsType[*failure](err); ok {
		m.failure, err = failed, nil
	}
	if iterations == 0 && m.trace != nil {
		if iterations = iterationsFor(slowest(printed)); iterations != m.iterations {
			return t.measure(ctx, b, bench, iterations)
		}
	}
	return m, err
}

func iterationsFor(seconds float64) int {
	fits := func(l length) bool { return seconds <= l.seconds || l.iterations == probeIterations }
	return lengths[slices.IndexFunc(lengths, fits)].iterations
}

// slowest returns the longest time of an iteration in the output of a test binary, or 0.
func slowest(printed []byte) (seconds float64) {
	results, _ := verdict.Read(printed) // a benchmark may hide its time, or garble it with its logs
	for _, s := range results.Samples {
		if s.Metric == "time/op" {
			seconds = max(seconds, s.Value)
		}
	}
	return seconds
}

// trace runs the traced test binary of a package. The trace is nil if no benchmark ran.
func (t *tree) trace(ctx context.Context, pkg, bench string, iterations int) (data, printed []byte, err error) {
	folder, err := os.MkdirTemp(t.scratch, "traces-")
	if err != nil {
		return nil, nil, err
	}
	defer os.RemoveAll(folder)
	if printed, _, err = t.run(ctx, program{pkg, true}, bench, strconv.Itoa(iterations)+"x", "MSGPATH_TRACE="+folder); err != nil {
		return nil, nil, err
	}
	files := trace.Traces(folder) // several if the test binary starts itself as a helper
	if len(files) == 0 {
		return nil, nil, &failure{"the test binary wrote no trace", string(printed)}
	}
	for _, file := range files {
		if data, err = os.ReadFile(file); err != nil {
			return nil, nil, err
		}
		record, err := verdict.Read(data)
		if err != nil {
			return nil, nil, &failure{"its trace cannot be read", err.Error()}
		}
		if slices.ContainsFunc(record.Runs, isBenchmark) {
			return data, printed, nil
		}
	}
	return nil, printed, nil
}

func isBenchmark(run verdict.Run) bool { return run.Unit == verdict.UnitIteration }

func isInvalid(run verdict.Run) bool { return run.Unusable != "" }

// measure is that of a tree, but it takes the trace from the cache if it can.
func (b *base) measure(ctx context.Context, of benchmark, bench pattern, iterations int) (m measurement, err error) {
	p := b.packages[of.pkg]
	key := func(iterations int) string {
		return fmt.Sprintf("%q %q %d %q %q %d %q", of.pkg, bench.within(of.function), iterations, p.adopted, b.settings.Events, b.settings.MinBytes, b.settings.Per)
	}
	for _, l := range lengths {
		if iterations != 0 && iterations != l.iterations {
			continue
		}
		if data := b.cache.get(key(l.iterations)); isValid(data) {
			b.reused++
			return measurement{benchmark: of, iterations: l.iterations, trace: data}, nil
		}
	}
	m, err = b.tree.measure(ctx, of, bench, iterations)
	if m.failure != nil && m.failure.why == doesNotBuild && p.adopted == nil && b.useOwnEvents() {
		fmt.Fprintf(b.log, "msgpath: building the base again, with the events of its own %s\n", trace.SettingsFile)
		clear(b.programs)
		return b.measure(ctx, of, bench, iterations)
	}
	if isValid(m.trace) {
		b.cache.put(key(m.iterations), m.trace)
	}
	return m, err
}

func isValid(data []byte) bool {
	record, err := verdict.Read(data)
	return err == nil && !slices.ContainsFunc(record.Runs, isInvalid)
}

// A side is the measurements of one tree.
type side []measurement

// record joins the traces.
func (s side) record() (verdict.Record, error) {
	var names []string
	traces := make(map[string][]byte)
	for _, m := range s {
		for i, data := range append([][]byte{m.trace}, m.repeats...) {
			if name := fmt.Sprintf("run %d of %s", i+1, m.benchmark); data != nil {
				names, traces[name] = append(names, name), data
			}
		}
	}
	r, err := verdict.ReadFilesFunc(func(name string) ([]byte, error) { return traces[name], nil }, names...)
	// One run of a traced build says nothing about time.
	r.Samples = slices.DeleteFunc(r.Samples, func(s verdict.Sample) bool { return s.Metric == verdict.CPUTime })
	return r, err
}

// invalidRuns returns the failures as runs. They take the place of all series that the other side
// has of their benchmarks, so that these have neither vanished nor are new.
func (s side) invalidRuns(other verdict.Record) (runs []verdict.Run) {
	for _, m := range s {
		if m.failure == nil {
			continue
		}
		like := slices.DeleteFunc(slices.Clone(other.Runs), func(run verdict.Run) bool { return benchmarkOf(run) != m.benchmark || run.Number > 1 })
		if len(like) == 0 {
			like = []verdict.Run{{Series: verdict.Series{Scenario: m.pkg, Path: strings.TrimPrefix(m.function, "Benchmark")}}}
		}
		for _, run := range like {
			runs = append(runs, verdict.Run{
				Series: run.Series, Number: 1, Package: m.pkg, Unusable: m.failure.why,
				Format: string(format.Trace3), Traced: true, Unit: verdict.UnitIteration,
			})
		}
	}
	return runs
}

// fullName returns the name that go test prints for a run.
func fullName(run verdict.Run) string {
	if run.Path == "Benchmark" { // the function has no other name
		return run.Path
	}
	return "Benchmark" + run.Path
}

// benchmarkOf returns the function that made a run.
func benchmarkOf(run verdict.Run) benchmark {
	function, _, _ := strings.Cut(fullName(run), "/")
	return benchmark{run.Package, function}
}

// only returns the series of r whose runs keep accepts.
func only(r verdict.Record, keep func(verdict.Run) bool) verdict.Record {
	kept := make(map[verdict.Series]bool)
	for _, run := range r.Runs {
		kept[run.Series] = keep(run)
	}
	return r.Only(func(s verdict.Series, _ int) bool { return kept[s] })
}
