package check

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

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
var lengths = []length{{1000, 0.002}, {200, 0.02}, {100, 0.1}}

// probeIterations is the length of the run that times a benchmark, and the result of a slow one.
const probeIterations = 20

// A measurement is the outcome of one benchmark on one side.
type measurement struct {
	benchmark
	selected   pattern // its sub-benchmarks
	iterations int
	trace      []byte   // nil if the benchmark failed or skipped itself
	repeats    [][]byte // further traces
	failure    *failure
}

// measure traces a benchmark. With 0 iterations it chooses their number.
func (t *tree) measure(ctx context.Context, b benchmark, bench pattern, iterations int) (m measurement, err error) {
	if iterations > 0 {
		m, _, err = t.measureWithin(ctx, b, bench, iterations, 0)
		return m, err
	}
	if _, err := t.build(ctx, program{pkg: b.pkg, traced: true}); ctx.Err() != nil { // not to be timed
		return m, err
	}
	started := time.Now()
	probe, printed, err := t.measureWithin(ctx, b, bench, probeIterations, 0)
	if probe.trace == nil {
		return probe, err
	}
	setUp := time.Since(started)
	times := iterationTimes(printed)
	for _, l := range lengthsFor(times) {
		m, _, err = t.measureWithin(ctx, b, bench, l.iterations, timeFor(l.iterations, times, setUp))
		if m.failure == nil || !m.failure.timedOut {
			return m, err
		}
	}
	return probe, nil
}

// lengthsFor returns the lengths that the slowest sub-benchmark allows, longest first.
func lengthsFor(times []float64) []length {
	return slices.DeleteFunc(slices.Clone(lengths), func(l length) bool { return slices.Max(times) > l.seconds })
}

// timeFor returns how long a run may take if its cost is proportional to its iterations. A benchmark that
// needs longer gets fewer, because its cost grows faster than b.N, as when it searches all earlier messages.
func timeFor(iterations int, times []float64, setUp time.Duration) time.Duration {
	const (
		slowerMachine = 4 // by which the load of the machine may slow a run
		least         = 5 * time.Second
	)
	expected := setUp
	for _, seconds := range times {
		expected += time.Duration(float64(iterations) * seconds * float64(time.Second))
	}
	return slowerMachine*expected + least
}

// measureWithin traces so many iterations. It also returns what the benchmark printed.
func (t *tree) measureWithin(ctx context.Context, b benchmark, bench pattern, iterations int, limit time.Duration) (measurement, []byte, error) {
	m := measurement{benchmark: b, selected: bench, iterations: iterations}
	w := benchmarkRun(bench.within(b.function), iterations)
	w.limit = limit
	traces, printed, err := t.traces(ctx, b.pkg, w)
	if failed, ok := errors.AsType[*failure](err); ok {
		m.failure = failed
		return m, nil, nil
	}
	for _, traced := range traces {
		if m.trace == nil && slices.ContainsFunc(traced.record.Runs, isBenchmark) {
			m.trace = traced.data
		}
	}
	return m, printed, err
}

// iterationTimes returns 0, and the seconds of an iteration of each result in the output of a test binary.
func iterationTimes(printed []byte) []float64 {
	times := []float64{0}
	results, _ := verdict.Read(printed) // a benchmark may hide its time, or garble it with its logs
	for _, s := range results.Samples {
		if s.Metric == "time/op" {
			times = append(times, s.Value)
		}
	}
	return times
}

// A traceFile is the trace of one process.
type traceFile struct {
	data   []byte
	record verdict.Record
}

// traces runs the traced test binary of a package. There are several traces if it starts itself as a helper.
func (t *tree) traces(ctx context.Context, pkg string, w workload) (traces []traceFile, printed []byte, err error) {
	folder, err := os.MkdirTemp(t.scratch, "traces-")
	if err != nil {
		return nil, nil, err
	}
	defer os.RemoveAll(folder)
	if printed, _, err = t.run(ctx, program{pkg: pkg, traced: true}, w, "MSGPATH_TRACE="+folder); err != nil {
		return nil, nil, err
	}
	for _, file := range trace.Traces(folder) {
		data, err := os.ReadFile(file)
		if err != nil {
			return nil, nil, err
		}
		record, err := verdict.Read(data)
		if err != nil {
			return nil, nil, &failure{why: "its trace cannot be read", output: err.Error()}
		}
		traces = append(traces, traceFile{data, record})
	}
	if len(traces) == 0 {
		return nil, nil, &failure{why: "the test binary wrote no trace", output: string(printed)}
	}
	return traces, printed, nil
}

func isBenchmark(run verdict.Run) bool { return run.Unit == verdict.UnitIteration }

func isInvalid(run verdict.Run) bool { return run.Unusable != "" }

// measure is that of a tree, but it takes the trace from the cache if it can.
func (b *base) measure(ctx context.Context, of benchmark, bench pattern, iterations int) (m measurement, err error) {
	p := b.packages[of.pkg]
	key := func(iterations int) string {
		return fmt.Sprintf("%q %q %d %q %q %d %q", of.pkg, bench.within(of.function), iterations, p.adopted, b.settings.Events, b.settings.MinBytes, b.settings.Per)
	}
	for _, l := range append(slices.Clip(lengths), length{iterations: probeIterations}) {
		if iterations != 0 && iterations != l.iterations {
			continue
		}
		if data := b.cache.get(key(l.iterations)); isValid(data) {
			b.reused++
			return measurement{benchmark: of, selected: bench, iterations: l.iterations, trace: data}, nil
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

// validRecord is record without the series that have an invalid run.
func (s side) validRecord() (verdict.Record, error) {
	r, err := s.record()
	invalid := make(map[verdict.Series]bool)
	for _, run := range r.Runs {
		invalid[run.Series] = invalid[run.Series] || isInvalid(run)
	}
	return only(r, func(run verdict.Run) bool { return !invalid[run.Series] }), err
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
